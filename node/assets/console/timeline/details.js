// Shows one event of a timeline: its input, its results, and what it changed. The node replays the match up to that event.

import { call, LONG_MS, path, withQuery } from "../api.js";
import { h } from "../dom.js";
import { matchTime } from "../format.js";
import { changes, folded, preview, tree } from "../json.js";
import { ONCE, redraw, remember, watch } from "../live.js";
import { badge, callout, card, choice, code, empty, failure, link, loaded, playerLink, quiet, table } from "../parts.js";
import { changed } from "../place.js";

/** @import { Child } from "../dom.js" */
/** @import { Source } from "../live.js" */

const CHANGES_AT_FIRST = 12;
const CHANGES_AT_ONCE = 100;
const VALUE_CHARS = 80;

/** @typedef {{ event: Api.Event, before?: Api.Event, seat?: string }} Step */

/**
 * @param {Api.Timeline} timeline
 * @param {number} at
 * @param {boolean} hasBefore Whether the recording has the event before.
 * @param {string} [seat]
 */
export function step({ match, recording }, at, hasBefore, seat) {
  /** @type {(event: number, known: Step | undefined, signal: AbortSignal) => Promise<Api.Event>} */
  const load = async (event, known, signal) =>
    [known?.event, known?.before].find((had) => had?.event === event && had.recording === recording && known?.seat === seat) ??
    call("GET", withQuery(path`timelines/${match}/${event}`, { recording, seat, next_tick: true }), { withinMs: LONG_MS, signal });
  /** @type {Source<Step>} */
  const source = watch(
    `${recording} ${at} ${seat}`,
    // In this order the node replays both in one go.
    async (known, signal) => ({
      seat,
      before: hasBefore ? await load(at - 1, known, signal) : undefined,
      event: await load(at, known, signal),
    }),
    ONCE,
    `event ${match}`,
  );
  const isOld = source.error?.code === "match.not_found";
  const shown = isOld ? callout("warn", "The node no longer has this recording. Load the latest events.") : loaded(source, details);
  const isBusy = !source.error && source.value?.event.event !== at;
  return h("div.stack.step", { "aria-busy": String(isBusy) }, isBusy && h("p.card.replaying", {}, `Replaying up to event ${at}…`), shown);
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
  /** @type {(title: string, content: Child[]) => Child} */
  const part = (title, content) => content.length > 0 && [h("h3", {}, title), h("div.stack.tight", { key: title }, content)];
  const outputs = event.outputs.map(({ to, said }, index) =>
    h("div.output", {}, quiet(`to ${audience(to)}`), tree(`output ${index}`, "data" in said && !("key" in said) ? said.data : said)),
  );
  const effects = event.effects.map((effect, index) => tree(`effect ${index}`, effect));
  const log = event.log.map(({ level, text }, index) => h("p", {}, badge(level), " ", code(folded(`log ${index}`, text))));
  const seats = event.seats.map(({ seat, name }) => [String(seat), `seat ${seat}, ${name}`]);
  const synced = event.state === null ? empty("Nobody has this seat at this event.") : syncedState(event, before);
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
    event.saved !== null && card("The match's fields after it", compared("saved", event.saved, before?.saved, event.seat)),
  ];
}

/** @param {unknown} to */
function audience(to) {
  if (typeof to === "string") return to.toLowerCase();
  const [kind, seats] = Object.entries(/** @type {object} */ (to))[0];
  return `${kind.toLowerCase() === "except" ? "all but " : ""}seat ${seats}`;
}

/**
 * Shows the synced state after an event, and what changed. A ticking match syncs its state only after each tick, so other events' changes
 * show only at the next tick.
 * @param {Api.Event} event
 * @param {Api.Event} [before]
 */
function syncedState({ state, next_tick: tick, seat, kind, outcome }, before) {
  if (kind === "tick" || outcome !== "applied" || changes(before?.state, state).length > 0)
    return compared("state", state, before?.state, seat);
  const found = tick ? changes(state, tick.state) : [];
  const next = tick && link(changed({ event: tick.event }), `the next tick, event ${tick.event}`);
  const note = found.length > 0 && h("p.quiet", {}, "Changes are synced by ", next, ". These are all since the last sync.");
  const none = next ? ["Neither this event nor ", next, ", has synced a change."] : "This event has synced no change.";
  return h("div.stack.tight", {}, note, changeList("state", found, seat, none), tree("state", state));
}

/**
 * Shows a state, and above it what the event has changed.
 * @param {string} id
 * @param {unknown} state
 * @param {unknown} before
 * @param {number | null} seat
 */
function compared(id, state, before, seat) {
  if (before === undefined || before === null) return tree(id, state);
  return h("div.stack.tight", {}, changeList(id, changes(before, state), seat, "The event has changed nothing here."), tree(id, state));
}

/**
 * @param {string} id
 * @param {import("../json.js").Change[]} found
 * @param {number | null} seat Rows with this key come first.
 * @param {Child} whenEmpty
 */
function changeList(id, found, seat, whenEmpty) {
  const shown = remember(`changes ${id}`, () => ({ length: CHANGES_AT_FIRST }));
  const { own = [], others = [] } = Object.groupBy(found, ({ place }) => (place.split(".").includes(String(seat)) ? "own" : "others"));
  const listed = table(
    [...own, ...others].slice(0, shown.length),
    ({ place }) => place,
    [
      ["Changed", ({ place }) => code(place || "all of it"), "wide"],
      ["Before", ({ before }) => (before === undefined ? quiet("absent") : h("del", {}, preview(before, VALUE_CHARS)))],
      ["After", ({ after }) => (after === undefined ? quiet("absent") : h("ins", {}, preview(after, VALUE_CHARS)))],
    ],
    whenEmpty,
  );
  const onclick = () => {
    shown.length += CHANGES_AT_ONCE;
    redraw();
  };
  const left = found.length - shown.length;
  return [listed, left > 0 && h("p", {}, h("button", { type: "button", onclick }, `Show more (${left} left)`))];
}
