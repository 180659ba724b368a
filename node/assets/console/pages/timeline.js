// The console's page for stepping through a match's recording, event by event. The node replays it; the running match is not touched.

import { call, LONG_MS, path, withQuery } from "../api.js";
import { h } from "../dom.js";
import { count, number, sentence } from "../format.js";
import { ONCE, refresh, watch } from "../live.js";
import { callout, card, empty, heading, link, loaded, quiet } from "../parts.js";
import { changed, here, replace } from "../place.js";
import { bar } from "../timeline/bar.js";
import { step } from "../timeline/details.js";
import { eventsAround, eventsCard, goTo } from "../timeline/events.js";
import { pictureCard } from "../timeline/picture.js";

/** @import { Source } from "../live.js" */

const GAPS_MAX = 5;

/** @param {string} id */
export function timelinePage(id) {
  /** @type {Source<Api.Timeline>} */
  const source = readOnce(path`timelines/${id}?limit=1`);
  const again = () => {
    replace(changed({ event: null }));
    refresh();
  };
  return [
    heading("Timeline", {
      above: [link("#/matches", "Matches"), " / ", link(path`#/matches/${id}`, id)],
      actions: h("button", { type: "button", onclick: again }, "Load the latest events"),
    }),
    loaded(source, (timeline) => (timeline.events.length > 0 ? player(timeline) : empty("Nothing has happened since the last snapshot."))),
  ];
}

/**
 * @template T
 * @param {string} route
 * @returns {Source<T>}
 */
function readOnce(route) {
  return watch(route, () => call("GET", route, { withinMs: LONG_MS }), ONCE);
}

/** @param {Api.Timeline} timeline */
function player(timeline) {
  const { query } = here();
  const { first, failed, gaps = [], recorded } = timeline;
  const last = timeline.diverged === undefined ? timeline.last : timeline.diverged - 1;
  /** @param {number} event */
  const gapAt = (event) => gaps.find(({ after, next }) => event > after && event < (next ?? 0));
  /** @param {number} event */
  const atOrAfter = (event) => (event > last ? undefined : (gapAt(event)?.next ?? event));
  /** @param {number} event */
  const atOrBefore = (event) => (event < first ? undefined : (gapAt(event)?.after ?? event));
  const wanted = query.event ? Number(query.event) : (failed.at(-1) ?? last);
  const at = atOrAfter(Math.max(first, Math.trunc(wanted) || first)) ?? last;
  /** @type {Source<Api.Outline>} */
  const outline = readOnce(withQuery(path`timelines/${timeline.match}/outline`, { recording: timeline.recording }));
  const around = eventsAround(timeline, at, last);
  const [previous, next] = around.isLoaded ? [around.before.at(-1)?.event, around.after[0]?.event] : [];
  const { picture, card: screen } = pictureCard(timeline, outline, at, around.chosen?.at_ms);
  /** @type {[string, string, number | undefined][]} */
  const moves = [
    ["First", "Home", at > first ? first : undefined],
    ["Previous", "ArrowLeft", previous],
    ["Next", "ArrowRight", next],
    ["Last", "End", at < last ? last : undefined],
  ];
  const failure = failed.find((event) => event > at) ?? failed.find((event) => event >= first && event !== at);
  if (failed.length > 0) moves.push(["Next failure", "f", failure]);
  /** @param {KeyboardEvent} event */
  const onkeydown = (event) => {
    const move = moves.find(([, key]) => key === event.key);
    const isTyping = event.target instanceof Element && event.target.matches("select, [type=search]");
    if (event.altKey || event.ctrlKey || event.metaKey || isTyping) return;
    if (event.key === "p") picture?.toggle();
    if (!move) return;
    event.preventDefault();
    goTo(move[2]);
  };
  keys.handle = onkeydown;
  const buttons = moves.map(([label, key, event]) =>
    h(
      "button",
      { type: "button", "aria-keyshortcuts": key, "aria-disabled": String(event === undefined), onclick: () => goTo(event) },
      label,
    ),
  );
  const help = [
    [h("kbd", {}, "←"), h("kbd", {}, "→"), "step"],
    failed.length > 0 && [", ", h("kbd", {}, "f"), "next failure"],
    picture && [", ", h("kbd", {}, "p"), "play"],
  ];
  const scrubber = [bar({ first, last, at }, outline.value), h("div.actions", {}, buttons, h("p.keys", {}, help))];
  const details = picture?.isPlaying
    ? h("div.step", {}, h("p.card.quiet", {}, "Pause to see the details of an event."))
    : step(timeline, at, atOrBefore(at - 1) === at - 1, query.seat);
  return [
    at !== wanted &&
      callout("warn", `Event ${query.event} is not in this recording${recorded ? "" : ", which begins at the last snapshot"}.`),
    recorded?.stopped && callout("warn", `The recording has stopped at the bound ${recorded.stopped}.`),
    gaps.slice(0, GAPS_MAX).map(({ message }) => callout("warn", sentence(message))),
    gaps.length > GAPS_MAX && callout("warn", `And ${count(gaps.length - GAPS_MAX, "more gap")}.`),
    timeline.diverged !== undefined &&
      callout("bad", `The replay differs from the recording at event ${timeline.diverged}, and stops there.`),
    card("Recording", scrubber, quiet(`events ${number(first)} to ${number(last)}`)),
    h("div.timeline", {}, screen, eventsCard(around, outline.value), details),
  ];
}

/**
 * Holds the timeline's keyboard handler. It works wherever the focus is, while a timeline is shown. @type {{ handle?: (event:
 * KeyboardEvent) => void }}
 */
const keys = {};
addEventListener("keydown", (event) => document.querySelector(".scrubber") && keys.handle?.(event));
