// Helpers for waits that an `AbortSignal` can cancel. They use only `aborted` and the abort event, as older platforms lack the rest.

import { errorOf } from "./errors.js";
import { reason } from "./refusal.js";

export const IGNORE = (): void => {};

/** Registers `aborted` to get the signal's reason, and returns a function to unregister it. Throws the reason if already aborted. */
export function onAbort(signal: AbortSignal | undefined, aborted: (why: unknown) => void): () => void {
  const why = () => signal?.reason ?? errorOf(reason("aborted", "the call was aborted"));
  if (signal?.aborted) throw why();
  const listener = () => aborted(why());
  signal?.addEventListener("abort", listener);
  return () => signal?.removeEventListener("abort", listener);
}

/** Settles as `work` does, or rejects when the signal fires. The work goes on. */
export function until<T>(work: Promise<T>, signal?: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    work.then(resolve, reject).then(onAbort(signal, reject));
  });
}
