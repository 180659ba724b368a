// The recording of a match, event by event. The node replays it; the running match is not touched.

import { call, LONG_MS, path, withQuery } from "../api.js";
import { h } from "../dom.js";
import { count, matchTime, number, sentence } from "../format.js";
import { changes, preview, tree } from "../json.js";
import { ONCE, refresh, watch } from "../live.js";
import { badge, callout, card, choice, code, empty, failure, heading, link, loaded, playerLink, quiet, table } from "../parts.js";
import { changed, here, replace } from "../place.js";

/** @import { Source } from "../live.js" */

/** A recording may have millions of events. The page of the chosen one is loaded, and the pages beside it. */
const PAGE_LEN = 1000;
const GAPS_MAX = 5;
/** The events that are listed around the chosen one. */
const LISTED = 13;
const CHANGES_MAX = 50;

/** @typedef {{ event: Api.Event, before?: Api.Event, seat?: string }} Step */

/** @param {string} id */
export function timelinePage(id) {
  /** @type {Source<Api.Timeline>} */
  const source = watch(`timeline ${id}`, () => loadTimeline(id, { limit: 1 }), ONCE);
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
 * @param {string} id
 * @param {import("../api.js").Query} query
 * @returns {Promise<Api.Timeline>}
 */
function loadTimeline(id, query) {
  return call("GET", withQuery(path`timelines/${id}`, query), { withinMs: LONG_MS });
}

/**
 * Returns the events around this one, or none while they are being loaded.
 * @param {Api.Timeline} timeline
 * @param {number} at
 */
function eventsAround({ match, recording, first, last }, at) {
  const middle = at - ((at - first) % PAGE_LEN);
  const starts = [middle - PAGE_LEN, middle, middle + PAGE_LEN].filter((from) => from >= first && from <= last);
  /** @type {Source<Map<string, Api.EventSummary[]>>} */
  const source = watch(
    `${recording} ${middle}`,
    async (known) => {
      const pages = new Map();
      for (const from of starts) {
        const key = `${recording} ${from}`;
        const events = known?.get(key) ?? (await loadTimeline(match, { recording, from, limit: PAGE_LEN })).events;
        const own = events.filter(({ event }) => event < from + PAGE_LEN && event <= last);
        pages.set(key, own);
      }
      return pages;
    },
    ONCE,
    `events ${match}`,
  );
  return source.value?.has(`${recording} ${middle}`) ? [...source.value.values()].flat() : [];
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
  const events = eventsAround(timeline, at);
  const isSkipping = query.ticks === "skip";
  const stops = events.filter(({ event, kind, outcome }) => !isSkipping || kind !== "tick" || outcome === "failed" || event === at);
  const index = stops.findIndex(({ event }) => event === at);
  // Where only ticks are loaded, a step goes to the first event beyond them.
  const previous = stops[index - 1]?.event ?? atOrBefore((events[0]?.event ?? at) - 1);
  const next = stops[index + 1]?.event ?? atOrAfter((events.at(-1)?.event ?? at) + 1);
  /** @param {number | undefined} event */
  const goTo = (event) => event !== undefined && replace(changed({ event }));
  /** @type {[string, string, number | undefined][]} */
  const moves = [
    ["First", "Home", at > first ? first : undefined],
    ["Previous", "ArrowLeft", previous],
    ["Next", "ArrowRight", next],
    ["Last", "End", at < last ? last : undefined],
    ["Next failure", "f", failed.find((event) => event > at) ?? failed.find((event) => event >= first && event !== at)],
  ];
  /** @param {KeyboardEvent} event */
  const onkeydown = (event) => {
    const move = moves.find(([, key]) => key === event.key);
    if (!move || event.altKey || event.ctrlKey || event.metaKey || event.target instanceof HTMLSelectElement) return;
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
  const skip = h("input", {
    type: "checkbox",
    checked: isSkipping,
    onchange: () => replace(changed({ ticks: isSkipping ? null : "skip" })),
  });
  const marks = failed.map((event) => `M${(1000 * (event - first)) / Math.max(1, last - first)} 0v10`);
  const slider = h("input", {
    type: "range",
    min: first,
    max: last,
    value: at,
    "aria-label": "Event",
    oninput: (/** @type {Event} */ { target }) => goTo(/** @type {HTMLInputElement} */ (target).valueAsNumber),
  });
  const scrubber = [
    h(
      "div.scrubber",
      {},
      h("svg", { viewBox: "0 0 1000 10", preserveAspectRatio: "none", "aria-hidden": "true" }, h("path", { d: marks.join("") })),
      slider,
    ),
    h(
      "div.actions",
      {},
      buttons,
      h("label.choice", {}, skip, "Skip ticks"),
      h("p.keys", {}, h("kbd", {}, "←"), h("kbd", {}, "→"), "step, ", h("kbd", {}, "f"), "next failure"),
    ),
  ];
  const from = Math.max(0, Math.min(index - (LISTED >> 1), stops.length - LISTED));
  const list = stops.slice(from, from + LISTED).map((event) => {
    const props = { type: "button", class: event.outcome, "aria-current": event.event === at && "step", onclick: () => goTo(event.event) };
    const what = [event.kind, event.outcome !== "applied" && ` (${event.outcome})`];
    return h("li", { key: event.event }, h("button", props, quiet(event.event), h("strong", {}, what), code(event.preview)));
  });
  return [
    at !== wanted &&
      callout("warn", `Event ${query.event} is not in this recording${recorded ? "" : ", which begins at the last snapshot"}.`),
    recorded?.stopped && callout("warn", `The recording has stopped at the bound ${recorded.stopped}.`),
    gaps.slice(0, GAPS_MAX).map(({ message }) => callout("warn", sentence(message))),
    gaps.length > GAPS_MAX && callout("warn", `And ${count(gaps.length - GAPS_MAX, "more gap")}.`),
    timeline.diverged !== undefined &&
      callout("bad", `The replay differs from the recording at event ${timeline.diverged}, and stops there.`),
    card("Recording", scrubber, quiet(`events ${number(first)} to ${number(last)}, ${count(failed.length, "failure")}`)),
    h("div.timeline", {}, step(timeline, at, atOrBefore(at - 1) === at - 1, query.seat), card("Events", h("ol.events", {}, list))),
  ];
}

/** The keys work wherever the focus is, while a timeline is shown. @type {{ handle?: (event: KeyboardEvent) => void }} */
const keys = {};
addEventListener("keydown", (event) => document.querySelector(".scrubber") && keys.handle?.(event));

/**
 * @param {Api.Timeline} timeline
 * @param {number} at
 * @param {boolean} hasBefore Whether the recording has the event before.
 * @param {string} [seat]
 */
function step({ match, recording }, at, hasBefore, seat) {
  /** @type {(event: number, known?: Step) => Promise<Api.Event>} */
  const load = async (event, known) =>
    [known?.event, known?.before].find((had) => had?.event === event && had.recording === recording && known?.seat === seat) ??
    call("GET", withQuery(path`timelines/${match}/${event}`, { recording, seat }), { withinMs: LONG_MS });
  /** @type {Source<Step>} */
  const source = watch(
    `${recording} ${at} ${seat}`,
    // In this order the node replays both in one go.
    async (known) => ({ seat, before: hasBefore ? await load(at - 1, known) : undefined, event: await load(at, known) }),
    ONCE,
    `event ${match}`,
  );
  const isOld = source.error?.code === "match.not_found";
  const shown = isOld ? callout("warn", "The node no longer has this recording. Load the latest events.") : loaded(source, details);
  return h("div.stack", { "aria-busy": String(!source.error && source.value?.event.event !== at) }, shown);
}

/** @param {Step} step */
function details({ event, before, seat }) {
  const sender = [...event.seats, ...(before?.seats ?? [])].find(({ seat }) => seat === event.seat);
  const about = h(
    "div.card-head",
    { "aria-live": "polite" },
    h("h2", {}, `Event ${event.event}: ${event.kind} `, badge(event.outcome)),
    h(
      "p",
      {},
      event.seat !== null && [`seat ${event.seat}, `, sender && [playerLink(sender.player, sender.name), ", "]],
      `at ${matchTime(event.at_ms)}`,
    ),
  );
  /** @type {(title: string, content: import("../dom.js").Child[]) => import("../dom.js").Child} */
  const part = (title, content) => content.length > 0 && [h("h3", {}, title), h("div.stack.tight", { key: title }, content)];
  const outputs = event.outputs.map(({ to, said }, index) =>
    h("div.output", {}, quiet(`to ${audience(to)}`), tree(`output ${index}`, "data" in said && !("key" in said) ? said.data : said)),
  );
  const effects = event.effects.map((effect, index) => tree(`effect ${index}`, effect));
  const log = event.log.map(({ level, text }) => h("p", {}, badge(level), " ", code(text)));
  const seats = event.seats.map(({ seat, name }) => [String(seat), `seat ${seat}, ${name}`]);
  const synced = event.state === null ? empty("Nobody has this seat at this event.") : compared("state", event.state, before?.state);
  return [
    h(
      "section.card",
      {},
      about,
      event.failure
        ? failure(event.failure)
        : event.trap && callout("bad", `The call was aborted (${event.trap}). It does not fail on a copy.`),
      event.refused !== null && callout("warn", `The match refused: ${event.refused}`),
      part("Input", event.input === null ? [] : [tree("input", event.input)]),
      part("Sent to players", outputs),
      part("Requests to the node", effects),
      part("Log", log),
    ),
    (event.state !== null || seat) && card("Synced state after it", synced, choice("As seen by", "seat", [["", "the server"], ...seats])),
    event.saved !== null && card("The match's fields after it", compared("saved", event.saved, before?.saved)),
  ];
}

/** @param {unknown} to */
function audience(to) {
  if (typeof to === "string") return to.toLowerCase();
  const [kind, seats] = Object.entries(/** @type {object} */ (to))[0];
  return `${kind.toLowerCase() === "except" ? "all but " : ""}seat ${seats}`;
}

/**
 * Shows a state, and above it what the event has changed.
 * @param {string} id
 * @param {unknown} state
 * @param {unknown} before
 */
function compared(id, state, before) {
  if (before === undefined || before === null) return tree(id, state);
  const found = changes(before, state);
  const listed = table(
    found.slice(0, CHANGES_MAX),
    ({ place }) => place,
    [
      ["Changed", ({ place }) => code(place || "all of it"), "wide"],
      ["Before", ({ before }) => (before === undefined ? quiet("absent") : h("del", {}, preview(before)))],
      ["After", ({ after }) => (after === undefined ? quiet("absent") : h("ins", {}, preview(after)))],
    ],
    "The event has changed nothing here.",
  );
  return h("div.stack.tight", {}, listed, found.length > CHANGES_MAX && empty(`And ${found.length - CHANGES_MAX} more.`), tree(id, state));
}
