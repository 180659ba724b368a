// Sign-ins that overlap. The last call wins, calls that ask for the same share one attempt, and every call settles. It knows nothing of
// accounts.

import { overtaken } from "./errors.js";
import { onAbort } from "./signals.js";

interface Attempt {
  what: unknown;
  readonly callers: Set<{ resolve(result: unknown): void; reject(error: unknown): void; done(): void }>;
  /** False after `cancel`, and when all of its callers have aborted. */
  isWanted: boolean;
}

export class SignIns {
  /** Grows with each `run` and each `cancel`. */
  epoch = 0;
  #attempt: Attempt | null = null;
  #waiting: (() => void)[] = [];

  get isBusy(): boolean {
    return !!this.#attempt?.isWanted;
  }

  /** Starts `signIn`, or shares the attempt under way that has the same `what`. `signIn` begins a session only while `isWanted`. */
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

  /** Gives up the attempt under way, unless it is asked for again at once, as React's StrictMode does. */
  cancel(): void {
    this.epoch += 1;
    const attempt = this.#attempt;
    if (!attempt) return;
    attempt.isWanted = false;
    queueMicrotask(() => attempt.isWanted || this.#end(attempt, "reject", overtaken()));
  }

  /** Lets no later call share the attempt under way: the account that it is about to find is being signed out. */
  forget(): void {
    if (this.#attempt) this.#attempt.what = null;
  }

  /** Calls `then` at once, or when no attempt is under way any more. Those that wait are called in order. */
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
