// The list of a timeline's events, and its filters. A recording may have millions, so the node searches, and only those around the chosen
// one are loaded.

import { call, LONG_MS, path, withQuery } from "../api.js";
import { h } from "../dom.js";
import { matchTime, number } from "../format.js";
import { ONCE, remember, watch } from "../live.js";
import { card, choice, code, empty, loaded, quiet } from "../parts.js";
import { changed, here, replace } from "../place.js";

/** @import { Query } from "../api.js" */
/** @import { Source } from "../live.js" */

/** How many events are loaded on each side of the selected one. */
const LOADED = 200;
const LISTED = 13;

/** @typedef {{ key: string, events: Api.EventSummary[], low: number, high: number }} Found All that pass the filters from `low` to `high`. */
/** @typedef {ReturnType<typeof eventsAround>} Around */

/** @param {number | undefined} event */
export const goTo = (event) => event !== undefined && replace(changed({ event }));

/**
 * @param {Api.Timeline} timeline
 * @param {Query} query
 * @param {AbortSignal} [signal]
 * @returns {Promise<Api.Search>}
 */
export function search({ match, recording }, query, signal) {
  return call("GET", withQuery(path`timelines/${match}/search`, { recording, ...query }), { withinMs: LONG_MS, signal });
}

/**
 * Searches in one direction until the list can be filled.
 * @type {typeof search}
 */
async function searchOn(timeline, query, signal) {
  let page = await search(timeline, { ...query, limit: LOADED }, signal);
  const { events } = page;
  while (page.next !== null && events.length <= 2 * LISTED) {
    page = await search(timeline, { ...query, limit: LOADED, from: page.next }, signal);
    events.push(...page.events);
  }
  return { events, next: page.next };
}

/**
 * Returns the chosen event, and those before and after it that pass the filters, as far as they are loaded.
 * @param {Api.Timeline} timeline
 * @param {number} at
 * @param {number} last
 */
export function eventsAround(timeline, at, last) {
  const { text, kind, by, ticks } = here().query;
  const filters = { text, kinds: kind, seat: by, skip_steps: ticks === "skip" || null };
  const key = withQuery(timeline.recording, filters);
  const middle = remember(`middle ${key}`, () => ({ at }));
  /** @type {(known: unknown, signal: AbortSignal) => Promise<Found>} */
  const load = async (_, signal) => {
    const sides = [{ from: middle.at, backwards: true }, { from: middle.at + 1 }];
    const [back, on] = await Promise.all(sides.map((side) => searchOn(timeline, { ...filters, ...side }, signal)));
    const events = [...back.events.reverse(), ...on.events].filter(({ event }) => event <= last);
    return { key, events, low: (back.next ?? 0) + 1, high: (on.next ?? last + 1) - 1 };
  };
  const ask = () => watch(`${key} ${middle.at}`, load, ONCE, `events ${timeline.match}`);
  const source = ask();
  const found = source.value;
  const isLoaded = found?.key === key && at >= found.low && at <= found.high;
  const events = found?.events ?? [];
  const [before, after] = [events.filter(({ event }) => event < at), events.filter(({ event }) => event > at)];
  const isAtEdge = isLoaded && ((before.length < LISTED && found.low > 1) || (after.length < LISTED && found.high < last));
  if (found?.key === key && (!isLoaded || isAtEdge)) {
    middle.at = at;
    ask();
  }
  const listed = events.find(({ event }) => event === at);
  const alone = () => watch(`${timeline.recording} ${at}`, () => search(timeline, { from: at, limit: 1 }), ONCE, "chosen event");
  const latest = listed ?? alone().value?.events[0];
  return { source, isLoaded, before, after, latest, chosen: latest?.event === at ? latest : undefined };
}

/**
 * @param {Around} around
 * @param {Api.Outline} [outline]
 */
export function eventsCard({ source, isLoaded, before, after, latest }, outline) {
  const isNew = latest && ![...before, ...after].some(({ event }) => event === latest.event);
  const all = [...before, ...(isNew ? [latest] : []), ...after];
  const from = Math.max(0, Math.min(before.length - (LISTED >> 1), all.length - LISTED));
  const rows = all.slice(from, from + LISTED).map((one) => {
    const title = `at ${matchTime(one.at_ms)}${one.seat === null ? "" : `, seat ${one.seat}`}`;
    const props = { type: "button", title, class: one.outcome, "aria-current": one === latest && "step" };
    const what = [one.kind, one.outcome !== "applied" && ` (${one.outcome})`];
    const button = h("button", { ...props, onclick: () => goTo(one.event) }, quiet(one.event), h("strong", {}, what), code(one.preview));
    return h("li", { key: one.event }, button);
  });
  /** @param {Found} found */
  const list = ({ events }) => [
    h("ol.events", { "aria-busy": String(!isLoaded) }, rows),
    isLoaded && events.length === 0 && empty("No event passes these filters."),
  ];
  return card("Events", [filterForm(outline), loaded(source, list)], quiet(source.value && !isLoaded && "Searching…"));
}

/** @param {Api.Outline} [outline] */
function filterForm(outline) {
  const { text = "", ticks } = here().query;
  const kinds = Object.entries(outline?.kinds ?? {}).map(([kind, amount]) => [kind, `${kind} (${number(amount)})`]);
  const seats = (outline?.players ?? []).filter(({ role }) => role !== "bot").map(({ seat, name }) => [String(seat), `${seat}, ${name}`]);
  /** @param {Event} event */
  const oninput = ({ target }) => replace(changed({ text: /** @type {HTMLInputElement} */ (target).value }));
  const onchange = () => replace(changed({ ticks: ticks === "skip" ? null : "skip" }));
  return h(
    "div.sieve",
    { role: "search" },
    h("input", { type: "search", value: text, placeholder: "Search all inputs", "aria-label": "Search all inputs", oninput }),
    choice("Kind", "kind", [["", "any"], ...kinds]),
    choice("Seat", "by", [["", "any"], ...seats]),
    h("label.choice", {}, h("input", { type: "checkbox", checked: ticks === "skip", onchange }), "Skip ticks and paced inputs"),
  );
}
