// Keeps the console's pages up to date. A page is a function that is called again whenever something has changed. Data that it asks for
// with `read` is polled for as long as it keeps asking, except while the tab is hidden.

import { ApiError, call } from "./api.js";

export const EVERY_MS = 2000;
export const SLOW_MS = 10_000;
export const ONCE = Number.POSITIVE_INFINITY;
/**
 * How often a running request is checked, and aborted if it is no longer wanted. A faster request completes, so that holding a key down
 * still shows each step.
 */
const OUTDATED_EVERY_MS = 200;

/**
 * Polled data: the last successful answer, and the error of the last request if that failed.
 * @template T
 * @typedef {{ value?: T, error?: ApiError }} Source
 */

/**
 * @typedef {object} Watch
 * @property {string} key What is wanted now.
 * @property {(previous: unknown, signal: AbortSignal) => Promise<unknown>} load
 * @property {number} everyMs
 * @property {number} dueAt
 * @property {boolean} isLoading
 * @property {boolean} isWanted
 * @property {Source<unknown>} source
 */

/** @type {Map<string, Watch>} */
const watches = new Map();
/** @type {Map<string, { value: unknown, isWanted: boolean }>} */
const memories = new Map();
let draw = () => {};
let isDrawDue = false;

/** @param {() => void} drawPage */
export function start(drawPage) {
  draw = drawPage;
  setInterval(loadDue, 250);
  redraw();
}

/** Schedules a redraw of the page. Calls within the same task are coalesced into one. */
export function redraw() {
  if (isDrawDue) return;
  isDrawDue = true;
  queueMicrotask(() => {
    isDrawDue = false;
    for (const held of [...watches.values(), ...memories.values()]) held.isWanted = false;
    draw();
    for (const map of [watches, memories]) for (const [key, held] of map) if (!held.isWanted) map.delete(key);
    loadDue();
  });
}

/** Fetches everything again, after a change. */
export function refresh() {
  for (const watched of watches.values()) watched.dueAt = 0;
  loadDue();
}

/**
 * Polls a route below `/v1/`, and returns its latest answer.
 * @template T
 * @param {string} route
 * @returns {Source<T>}
 */
export function read(route, everyMs = EVERY_MS) {
  return watch(route, () => call("GET", route), everyMs);
}

/**
 * Polls `load`, and returns its latest result. `load` gets its previous result, and a signal that aborts when the key has changed or the
 * slot is no longer used. Each `slot` runs one request at a time, and keeps its last value when the key changes.
 * @template T
 * @param {string} key
 * @param {(previous: T | undefined, signal: AbortSignal) => Promise<T>} load
 * @returns {Source<T>}
 */
export function watch(key, load, everyMs = EVERY_MS, slot = key) {
  const wanted = { key, load: /** @type {Watch["load"]} */ (load), everyMs, isWanted: true };
  const watched = watches.get(slot) ?? { ...wanted, dueAt: 0, isLoading: false, source: {} };
  if (watched.key !== key) watched.dueAt = 0;
  watches.set(slot, Object.assign(watched, wanted));
  return /** @type {Source<T>} */ (watched.source);
}

/**
 * Returns the value stored under `key`, creating it with `make`. It is kept across redraws for as long as the page keeps asking for it.
 * @template T
 * @param {string} key
 * @param {() => T} make
 * @returns {T}
 */
export function remember(key, make) {
  const memory = memories.get(key) ?? { value: make(), isWanted: true };
  memory.isWanted = true;
  memories.set(key, memory);
  return /** @type {T} */ (memory.value);
}

function loadDue() {
  if (document.hidden) return;
  for (const watched of watches.values()) if (!watched.isLoading && watched.dueAt <= performance.now()) load(watched);
}

/** @param {Watch} watched */
async function load(watched) {
  watched.isLoading = true;
  watched.dueAt = ONCE;
  let againMs = watched.everyMs;
  const [{ key }, outdated] = [watched, new AbortController()];
  const checking = setInterval(() => (watched.key !== key || !watched.isWanted) && outdated.abort(), OUTDATED_EVERY_MS);
  try {
    watched.source = { value: await watched.load(watched.source.value, outdated.signal) };
  } catch (thrown) {
    const error = thrown instanceof ApiError ? thrown : new ApiError("internal", String(thrown));
    const isPassing = ["unreachable", "unavailable", "not_ready", "rate_limited"].includes(error.code);
    if (!outdated.signal.aborted) watched.source = { value: isPassing ? watched.source.value : undefined, error };
    againMs = isPassing ? EVERY_MS : Math.max(againMs, SLOW_MS);
  }
  clearInterval(checking);
  watched.isLoading = false;
  watched.dueAt = Math.min(watched.dueAt, performance.now() + againMs);
  redraw();
}
