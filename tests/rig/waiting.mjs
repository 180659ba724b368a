// Assertions and polling waits with a deadline, so that a test waits for what it expects instead of a fixed time.

import { setTimeout as sleep } from "node:timers/promises";

export { sleep };

/**
 * Asks until the answer is truthy, and returns it. It throws when the time is over, after one last try.
 * `what` says what is expected. A function can add what is seen instead, since it is called only on failure.
 * @typedef {<T>(what: string | (() => string | Promise<string>), ask: () => T | Promise<T>, withinMs?: number) => Promise<NonNullable<T>>} Wait
 */

/**
 * Creates a polling wait function with this default deadline and this interval between tries. An exception of `ask` ends the wait, unless
 * `skipsErrors` counts it as no answer.
 * @param {{ withinMs: number, everyMs: number, skipsErrors?: boolean }} patience
 * @returns {Wait}
 */
export function waiter({ withinMs: usualMs, everyMs, skipsErrors = false }) {
  return async (what, ask, withinMs = usualMs) => {
    let cause;
    for (const deadline = performance.now() + withinMs; ; await sleep(everyMs)) {
      try {
        const answer = await ask();
        if (answer) return answer;
      } catch (error) {
        if (!skipsErrors) throw error;
        cause = error;
      }
      if (performance.now() < deadline) continue;
      throw new Error(`not within ${withinMs / 1000} s: ${typeof what === "string" ? what : await what()}`, cause ? { cause } : {});
    }
  };
}

/** Polls until a condition holds, for up to 10 s by default. It is for a running system, so an exception fails the wait. */
export const eventually = waiter({ withinMs: 10_000, everyMs: 50 });

/** Polls until a condition holds, for up to 120 s by default, ignoring exceptions. It is for servers that are starting or recovering. */
export const until = waiter({ withinMs: 120_000, everyMs: 200, skipsErrors: true });

/**
 * Waits as `until` does, but returns `undefined` when the time is over.
 * @template T
 * @param {number} ms
 * @param {() => T | Promise<T>} ask
 * @returns {Promise<NonNullable<T> | undefined>}
 */
export const within = (ms, ask) => until("an answer", ask, ms).catch(() => undefined);

/**
 * Rejects with the code `no answer` unless the promise settles in time.
 * @template T
 * @param {number} ms
 * @param {Promise<T>} promise
 * @returns {Promise<T>}
 */
export function inTime(ms, promise) {
  /** @type {NodeJS.Timeout} */
  let timer;
  /** @type {Promise<never>} */
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(Object.assign(new Error(`no answer in ${ms} ms`), { code: "no answer" })), ms);
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

/**
 * @param {unknown} condition
 * @param {string} otherwise
 */
export function expect(condition, otherwise) {
  if (!condition) throw new Error(otherwise);
}
