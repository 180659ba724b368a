// Requests whose answers are promises. What waits for them is in the match's memory, so it survives an undo, a move and a take-over, but no
// `save` and `load`.

import type { Payload } from "./host.ts";
import { RequestError } from "./request-error.ts";

/** Numbers below are those of the author's own requests. */
export const FIRST_AWAITED = 2 ** 31;

/** Added to the number of a commit that nothing awaits. So a match that was loaded meanwhile knows that no code misses the answer. */
export const UNAWAITED = 2 ** 30;

/** The number of all requests about the recording, for which nothing waits. Its bytes spell "mark". */
export const RECORDING_REQUEST = 0x6d61726b;

export type EntryRow = [key: string, data: Payload, version: string];

/** Entries, or the word of an error. */
export type Answer = EntryRow[] | string;

export class Awaited {
  readonly #waiting = new Map<number, (answer: Answer) => void>();
  /** Requests that are held until the call settles, since a commit among them can still be changed. */
  #held: (() => void)[] | undefined;
  /** How many numbers were given out. It is saved with the fields; a `save` of the author's leaves it unknown. */
  count: number | undefined = 0;

  constructor(private readonly draw: () => number) {}

  get isIdle(): boolean {
    return this.#waiting.size === 0;
  }

  /**
   * Makes a request, after those that are held. The promise has what `read` returns or throws. A `RequestError` gets the stack of `origin`,
   * since none of the author's code runs when the answer comes.
   */
  ask<V>(send: (request: number) => void, read: (answer: Answer) => V, origin?: Error): Promise<V> {
    // Requests from before the save may still be under way. They are at most 256 of 2^30 numbers, and are answered within moments.
    this.count ??= Math.floor(this.draw() * UNAWAITED);
    const request = FIRST_AWAITED + (this.count++ % UNAWAITED);
    if (this.#held) this.#held.push(() => send(request));
    else send(request);
    return new Promise((resolve, reject) => {
      this.#waiting.set(request, (answer) => {
        try {
          resolve(read(answer));
        } catch (error) {
          if (origin && error instanceof RequestError) error.stack = origin.stack;
          reject(error);
        }
      });
    });
  }

  /** Holds further requests until `release`. */
  hold(): void {
    this.#held ??= [];
  }

  release(): void {
    const held = this.#held;
    if (!held) return;
    this.#held = undefined;
    for (const send of held) send();
  }

  /** Returns whether anything has waited for this answer. */
  answer(sent: number, answer: Answer): boolean {
    const request = FIRST_AWAITED + (sent % UNAWAITED);
    const take = this.#waiting.get(request);
    if (!take) return false;
    this.#waiting.delete(request);
    take(answer);
    return true;
  }
}

/** The entries of an answer. `what` names the request in the error. */
export function entriesOf(what: string, answer: Answer): EntryRow[] {
  if (typeof answer === "string") throw new RequestError(answer, `${what}: ${answer}`);
  return answer;
}
