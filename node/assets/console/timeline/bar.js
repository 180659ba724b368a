// The slider of a timeline, with marks for notable events (landmarks).

import { h } from "../dom.js";
import { count, matchTime } from "../format.js";
import { goTo } from "./events.js";

/** The singular and plural name of each kind of landmark (notable event). Later kinds are drawn over earlier ones. */
const KINDS = {
  join: ["join", "joins"],
  mark: ["mark", "marks"],
  gap: ["gap", "gaps"],
  owner: ["move or take-over", "moves or take-overs"],
  upgrade: ["upgrade", "upgrades"],
  failure: ["failure", "failures"],
};

/** How many distinct positions the timeline's bar has for landmarks of one kind. */
const PLACES = 250;

/**
 * @param {{ first: number, last: number, at: number }} span
 * @param {Api.Outline} [outline]
 */
export function bar({ first, last, at }, outline) {
  const kinds = Object.entries(KINDS).flatMap(([kind, names]) => {
    const all = outline?.landmarks.filter((one) => one.kind === kind && one.event <= last) ?? [];
    return all.length > 0 ? [{ kind, names, all }] : [];
  });
  /** @param {Api.Landmark} landmark */
  const placeOf = ({ event }) => Math.round((PLACES * (event - first)) / Math.max(1, last - first));
  const marks = kinds.map(({ kind, all }) =>
    [...Map.groupBy(all, placeOf)].map(([place, [{ event, at_ms, text }, ...more]]) => {
      const title = h("title", {}, `${matchTime(at_ms)} ${text}`, more.length > 0 && `, and ${more.length} more`);
      return h("path", { class: `is-${kind}`, d: `M${place} ${kind === "join" ? 5 : 0}V10`, onclick: () => goTo(event) }, title);
    }),
  );
  const legend = kinds.map(({ kind, names: [one, many], all }) => {
    const onclick = () => goTo((all.find(({ event }) => event > at) ?? all[0]).event);
    const props = { key: kind, type: "button", class: `is-${kind}`, title: `Go to the next ${one}`, onclick };
    return h("button", props, count(outline?.landmark_counts[kind] ?? 0, one, many));
  });
  /** @param {Event} event */
  const oninput = ({ target }) => goTo(/** @type {HTMLInputElement} */ (target).valueAsNumber);
  const texts = outline?.landmarks.filter(({ event }) => event === at).map(({ text }) => text);
  return h(
    "div.scrubber",
    {},
    h("svg", { viewBox: `0 0 ${PLACES} 10`, preserveAspectRatio: "none", "aria-hidden": "true" }, marks),
    h("input", { type: "range", min: first, max: last, value: at, "aria-label": "Event", oninput }),
    h("div.landmarks", {}, legend, h("bdi", {}, texts?.join("; "))),
  );
}
