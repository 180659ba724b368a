// Reads and changes the console's location, the URL after `#`. It holds filters, tabs and list pages, so every view can be linked.

import { withQuery } from "./api.js";
import { redraw } from "./live.js";

/** Parses the console's current location. Returns the raw path, its segments, and the query parameters. */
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
 * Navigates to a link without adding an entry to the browser's history.
 * @param {string} link
 */
export function replace(link) {
  history.replaceState(null, "", link);
  redraw();
}
