// Shows JSON of any size as a tree that unfolds, and finds what differs between two values.

import { h } from "./dom.js";
import { count } from "./format.js";
import { redraw, remember } from "./live.js";

/** @import { Child } from "./dom.js" */

/** A value up to this length is shown in one line. */
const LINE_CHARS = 72;
/** A tree up to this length begins wholly unfolded. */
const SMALL_CHARS = 1500;
/** A string longer than this is shown collapsed. */
const TEXT_CHARS = 200;
/** In a larger tree, a branch with more entries than this begins folded. */
const OPEN_ENTRIES_MAX = 16;
const ENTRIES_AT_ONCE = 100;

/**
 * @param {unknown} value
 * @returns {value is Record<string, unknown>}
 */
function isBranch(value) {
  return typeof value === "object" && value !== null && !Reflect.get(JSON, "isRawJSON")?.(value);
}

/**
 * Returns the beginning of a value, in one line.
 * @param {unknown} value
 */
export function preview(value, chars = 160) {
  const text = JSON.stringify(value) ?? "";
  return text && h("code", {}, text.length > chars ? `${text.slice(0, chars)}…` : text);
}

/**
 * Shows a text, or its beginning with a button for the rest.
 * @param {string} id Names the text within its page.
 * @param {string} text
 */
export function folded(id, text) {
  if (text.length <= TEXT_CHARS) return text;
  const fold = remember(`text ${id}`, () => ({ isOpen: false }));
  const onclick = () => {
    fold.isOpen = !fold.isOpen;
    redraw();
  };
  const button = h("button", { type: "button", onclick }, fold.isOpen ? "Fold" : `Show all ${count(text.length, "character")}`);
  return fold.isOpen ? [button, " ", text] : [`${text.slice(0, LINE_CHARS)}… `, button];
}

/**
 * Shows a JSON value as a tree. Branches that the operator has unfolded stay open when the value changes.
 * @param {string} id Names the tree within its page.
 * @param {unknown} root
 */
export function tree(id, root) {
  /** How many entries are shown, by path. */
  const unfolded = remember(`tree ${id}`, () => /** @type {Map<string, number>} */ (new Map()));
  const isSmall = (JSON.stringify(root) ?? "").length <= SMALL_CHARS;
  /** @type {(value: unknown, place: string[]) => Child} */
  const entry = (value, place) => {
    const key = JSON.stringify(place);
    const name = place.length > 0 && [h("bdi.key", {}, place.at(-1)), ": "];
    const text = JSON.stringify(value) ?? "null";
    if (!isBranch(value) || text.length <= LINE_CHARS) return h("div", { key }, name, folded(`${id} ${key}`, text));
    const entries = Object.entries(value);
    const isOpen = isSmall || place.length === 0 || (place.length === 1 && entries.length <= OPEN_ENTRIES_MAX);
    const shown = unfolded.get(key) ?? (isOpen ? ENTRIES_AT_ONCE : 0);
    /** @param {number} length */
    const show = (length) => (/** @type {Event} */ event) => {
      event.preventDefault();
      unfolded.set(key, length);
      redraw();
    };
    const more = shown > 0 && entries.length > shown && h("button", { onclick: show(shown + ENTRIES_AT_ONCE) }, "Show more");
    const inner = [entries.slice(0, shown).map(([name, inner]) => entry(inner, [...place, name])), more];
    if (place.length === 0) return inner;
    const size = h("span.quiet", {}, count(entries.length, Array.isArray(value) ? "item" : "field"));
    return h("details", { key, open: shown > 0 }, h("summary", { onclick: show(shown > 0 ? 0 : ENTRIES_AT_ONCE) }, name, size), inner);
  };
  return h("div.tree", { key: id }, entry(root, []));
}

/** @typedef {{ place: string, before: unknown, after: unknown }} Change */

/**
 * Returns the places at which two values differ. A side that lacks the place is `undefined`.
 * @param {unknown} before
 * @param {unknown} after
 * @returns {Change[]}
 */
export function changes(before, after, place = "") {
  if (!isBranch(before) || !isBranch(after) || Array.isArray(before) !== Array.isArray(after)) {
    return JSON.stringify(before) === JSON.stringify(after) ? [] : [{ place, before, after }];
  }
  const [old, now] = [new Map(Object.entries(before)), new Map(Object.entries(after))];
  return [...new Set([...old.keys(), ...now.keys()])].flatMap((key) =>
    changes(old.get(key), now.get(key), place ? `${place}.${key}` : key),
  );
}
