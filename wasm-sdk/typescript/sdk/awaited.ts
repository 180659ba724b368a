// Tracks the requests whose answers are promises. The waiting code is in the match's memory, so it survives an undo, a move and a
// take-over, but not `save` and `load`.

import type { Payload } from "./host.ts";
import type { Joining } from "./joining.ts";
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

/** The error of a write that was not made, because the `join` that asked for it has refused its player. */
export const JOIN_REFUSED = "join_refused";

/** A request that is held back. `drop` is set for a write of a `join`. */
type Held = [send: () => void, drop?: () => void, of?: Joining];

export class Awaited {
  readonly #waiting = new Map<number, (answer: Answer) => void>();
  /** Requests that are held back until the current call and its promise jobs end, since a commit among them can still be changed. */
  #held: Held[] | undefined;
  /** The `join` whose code runs: in its own call, or in that which answers one of its requests. */
  joining: Joining | undefined;
  /** The runs of `join` that have not ended, by player. */
  readonly joins = new Map<string, Joining>();
  /** The key of each commit that was reversed because its `join` refused, once for each time. It is saved with the match's fields. */
  reversed: string[] = [];
  /** How many request numbers were issued. It is saved with the match's fields, and undefined after loading the author's own `save`. */
  count: number | undefined = 0;

  constructor(private readonly draw: () => number) {}

  get isIdle(): boolean {
    return this.#waiting.size === 0;
  }

  /** Whether the current call needs `release` at its end. */
  get isHolding(): boolean {
    return this.joining !== undefined || this.#held !== undefined;
  }

  /**
   * Sends a request, after any that are held back. The promise settles with what `read` returns or throws. A `RequestError` gets the stack
   * of `origin`, since none of the author's code is running when the answer arrives. The write of a `join` is held back, until it is
   * known whether that call refuses.
   */
  ask<V>(send: (request: number) => void, read: (answer: Answer) => V, origin?: Error, isWrite = false): Promise<V> {
    // Requests from before the save may still be under way. They are few of 2^30 numbers, and are answered within moments.
    this.count ??= Math.floor(this.draw() * UNAWAITED);
    const request = FIRST_AWAITED + (this.count++ % UNAWAITED);
    const { joining } = this;
    if (joining && isWrite) this.hold();
    const drop = (): void => {
      // Nothing need have waited for it.
      promise.catch(() => {});
      this.answer(request, JOIN_REFUSED);
    };
    if (this.#held) this.#held.push([() => send(request), isWrite ? drop : undefined, joining]);
    else send(request);
    const promise = new Promise<V>((resolve, reject) => {
      this.#waiting.set(request, (answer) => {
        this.joining = joining;
        try {
          resolve(read(answer));
        } catch (error) {
          if (origin && error instanceof RequestError) error.stack = origin.stack;
          reject(error);
        }
      });
    });
    return promise;
  }

  /** Sends a request that the author has numbered. Within a `join` it is held back as an awaited one would be. */
  numbered(send: () => void, isWrite: boolean): void {
    const { joining } = this;
    if (joining && isWrite) this.hold();
    if (joining && this.#held) this.#held.push([send, isWrite ? () => {} : undefined, joining]);
    else send();
  }

  /** Drops the writes of a `join` that has refused, and has it reverse those that were made. */
  refuse(joining: Joining): void {
    const held = this.#held ?? [];
    const isDropped = ([, drop, of]: Held): boolean => drop !== undefined && of === joining;
    this.#held &&= held.filter((one) => !isDropped(one));
    for (const [, drop] of held.filter(isDropped)) drop?.();
    this.joining = undefined;
    joining.refuse();
  }

  /** Holds further requests until `release`. */
  hold(): void {
    this.#held ??= [];
  }

  /** Sends the requests that were held back, at the end of a call. */
  release(): void {
    const held = this.#held;
    if (this.joining) this.joining = undefined;
    if (!held) return;
    this.#held = undefined;
    for (const [send] of held) send();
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
