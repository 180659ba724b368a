// Tracks the requests whose answers are promises. The waiting code is in the match's memory, so it survives an undo, a move and a
// take-over, but not `save` and `load`.

import type { Payload } from "./host.ts";
import { RequestError } from "./request-error.ts";

/** The first request number that the SDK uses for awaited requests. Lower numbers belong to the requests that the author numbers. */
export const FIRST_AWAITED = 2 ** 31;

/**
 * Added to the request number of a commit that nothing awaits. A match that was loaded before the answer arrives can then tell that no
 * code was waiting for it.
 */
export const UNAWAITED = 2 ** 30;

/** The request number of all requests about the match's recording, whose answers nothing waits for. Its bytes spell "mark". */
export const RECORDING_REQUEST = 0x6d61726b;

export type EntryRow = [key: string, data: Payload, version: string];

/** The answer to a request: its entries, or an error code. */
export type Answer = EntryRow[] | string;

export class Awaited {
  readonly #waiting = new Map<number, (answer: Answer) => void>();
  /** Requests that are held back until the current call and its promise jobs end, since a commit among them can still be changed. */
  #held: (() => void)[] | undefined;
  /** How many request numbers were issued. It is saved with the match's fields, and undefined after loading the author's own `save`. */
  count: number | undefined = 0;

  constructor(private readonly draw: () => number) {}

  get isIdle(): boolean {
    return this.#waiting.size === 0;
  }

  /**
   * Sends a request, after any that are held back. The promise settles with what `read` returns or throws. A `RequestError` gets the stack
   * of `origin`, since none of the author's code is running when the answer arrives.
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

  /** Delivers the answer to the request `sent`. Returns whether anything was waiting for it. */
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
