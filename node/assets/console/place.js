// The place in the console: the part of the URL after `#`. Filters, tabs and pages of lists are in it, so that every view can be linked.

import { withQuery } from "./api.js";
import { redraw } from "./live.js";

/** Returns the path as it is written, its segments, and the parameters. */
export function here() {
  const [path, ...rest] = location.hash.replace(/^#\/?/, "").split("?");
  /** @type {Record<string, string | undefined>} */
  const query = Object.fromEntries(new URLSearchParams(rest.join("?")));
  return { path, segments: path.split("/").filter(Boolean).map(decode), query };
}

/** @param {string} segment */
function decode(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

/**
 * Returns the link to this page with some parameters changed.
 * @param {import("./api.js").Query} changes
 */
export function changed(changes) {
  const { path, query } = here();
  return withQuery(`#/${path}`, { ...query, ...changes });
}

/** @param {string} link */
export function go(link) {
  location.hash = link;
}

/**
 * Goes to a link without a step in the browser's history.
 * @param {string} link
 */
export function replace(link) {
  history.replaceState(null, "", link);
  redraw();
}
