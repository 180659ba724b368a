// Backoff and retries for watch and replay requests that were refused temporarily.

import type { RookeryError } from "../errors.js";

const FIRST_MS = 250;
const MAX_MS = 8000;
const PATIENCE_MS = 20_000;

/**
 * Returns how long to wait before a retry. `failures` is the number of earlier consecutive refusals. `chance`, from 0 to 1, adds jitter so
 * that watchers do not all retry at once.
 */
export function backoffMs(failures: number, retryMs: number | undefined, chance: number): number {
  return (retryMs ?? 0) + Math.min(FIRST_MS * 2 ** failures, MAX_MS) * (0.5 + chance / 2);
}

/** Retries a call while its refusals give a retry delay, as in a recording's first seconds. `call` must reject once the signal fires. */
export async function patiently<R>(call: () => Promise<R>, signal: AbortSignal | undefined): Promise<R> {
  const lastAt = performance.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (signal?.aborted) throw error;
      const { retry, retryMs } = error as RookeryError;
      if (!retry || !retryMs || performance.now() + retryMs > lastAt) throw error;
      await sleep(backoffMs(1, retryMs, Math.random()), signal);
    }
  }
}

function sleep(ms: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      signal?.removeEventListener("abort", wake);
      resolve();
    };
    const timer = setTimeout(wake, ms);
    signal?.addEventListener("abort", wake);
  });
}
