// Retries an account call that the node refused temporarily, with a retry delay. A call that got no answer is never retried.

import { overtaken, RookeryError } from "./errors.js";

const PATIENCE_MS = 60_000;
// Players who were refused together do not come back together.
const JITTER_MS = 1000;
// A wait has steps, so that no timer of a call that was given up keeps a process alive.
const STEP_MS = 50;

/**
 * Runs `call`, and retries it after the delay that each refusal specifies. Throws at once if the refusal has no delay, or if waiting would
 * exceed `PATIENCE_MS` in total.
 */
export async function withRetries<T>(call: () => Promise<T>, isWanted: () => boolean): Promise<T> {
  const lastAt = performance.now() + PATIENCE_MS;
  for (;;) {
    try {
      return await call();
    } catch (error) {
      // A repetition would use up the next guess at a password.
      const waitMs = (error instanceof RookeryError && error.retry && error.details.reason !== "guesses" && error.retryMs) || PATIENCE_MS;
      const dueAt = performance.now() + waitMs + Math.random() * JITTER_MS;
      if (!(dueAt < lastAt)) throw error;
      do {
        await new Promise((resolve) => setTimeout(resolve, STEP_MS));
        if (!isWanted()) throw overtaken();
      } while (performance.now() < dueAt);
    }
  }
}
