// Coordinates concurrent sign-ins. The last call wins, identical calls share one attempt, and every call settles. It knows nothing of
// accounts.

import { overtaken } from "./errors.js";
import { onAbort } from "./signals.js";

interface Attempt {
  what: unknown;
  readonly callers: Set<{ resolve(result: unknown): void; reject(error: unknown): void; done(): void }>;
  /** Whether the sign-in attempt is still wanted. False after `cancel`, and when all its callers have aborted. */
  isWanted: boolean;
}

export class SignIns {
  /** A counter that increases with each `run` and `cancel`, so that callers can detect that they were superseded. */
  epoch = 0;
  #attempt: Attempt | null = null;
  #waiting: (() => void)[] = [];

  get isBusy(): boolean {
    return !!this.#attempt?.isWanted;
  }

  /** Starts `signIn`, or shares a running attempt with the key `what`. `signIn` may begin a session only while `isWanted()` is true. */
  run<T>(what: unknown, signIn: (isWanted: () => boolean) => Promise<T>, signal?: AbortSignal): Promise<T> {
    return new Promise<T>((resolve, reject) => {
      const done = onAbort(signal, (why) => {
        reject(why);
        if (attempt.callers.delete(caller) && !attempt.callers.size && attempt === this.#attempt) this.cancel();
      });
      this.epoch += 1;
      const caller = { resolve, reject, done };
      const before = this.#attempt;
      const attempt: Attempt = before && before.what === what ? before : { what, callers: new Set(), isWanted: true };
      attempt.callers.add(caller);
      attempt.isWanted = true;
      if (attempt === before) return;
      this.#attempt = attempt;
      if (before) this.#end(before, "reject", overtaken());
      signIn(() => attempt.isWanted).then(
        (result) => this.#end(attempt, attempt.isWanted ? "resolve" : "reject", attempt.isWanted ? result : overtaken()),
        (error) => this.#end(attempt, "reject", error),
      );
    });
  }

  /** Cancels the sign-in in progress, unless it is requested again immediately, as happens under React's StrictMode. */
  cancel(): void {
    this.epoch += 1;
    const attempt = this.#attempt;
    if (!attempt) return;
    attempt.isWanted = false;
    queueMicrotask(() => attempt.isWanted || this.#end(attempt, "reject", overtaken()));
  }

  /** Prevents later calls from sharing the sign-in in progress, because its account is being signed out. */
  forget(): void {
    if (this.#attempt) this.#attempt.what = null;
  }

  /** Calls `then` now, or once no sign-in is in progress. Deferred callbacks run in order. */
  after(then: () => void): void {
    if (this.#attempt) this.#waiting.push(then);
    else then();
  }

  #end(attempt: Attempt, how: "resolve" | "reject", result: unknown): void {
    attempt.isWanted = false;
    for (const caller of attempt.callers) {
      caller.done();
      caller[how](result);
    }
    attempt.callers.clear();
    if (attempt !== this.#attempt) return;
    this.#attempt = null;
    for (const then of this.#waiting.splice(0)) then();
  }
}
