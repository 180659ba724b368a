// Waits that have a deadline.

import { setTimeout as sleep } from "node:timers/promises";

export { sleep };

/** Asks until the answer is truthy, and returns it; `undefined` when the time is over. An exception counts as no answer. */
export async function within(ms, ask) {
  for (const deadline = performance.now() + ms; performance.now() < deadline; await sleep(200)) {
    const answer = await Promise.resolve()
      .then(ask)
      .catch(() => undefined);
    if (answer) return answer;
  }
  return undefined;
}

/** As `within`, but throws when the time is over. */
export async function until(what, ask, ms = 120_000) {
  const answer = await within(ms, ask);
  if (!answer) throw new Error(`waited ${ms / 1000} s in vain until ${what}`);
  return answer;
}

/** Rejects with the code `no answer` unless the promise settles in time. */
export function inTime(ms, promise) {
  let timer;
  const late = new Promise((_, reject) => {
    timer = setTimeout(() => reject(Object.assign(new Error(`no answer in ${ms} ms`), { code: "no answer" })), ms);
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}
