// Tickets in queues: which of them somebody waits for, and what the server said of the others.

import { errorOf, type RookeryError } from "./errors.js";
import type { Message } from "./frames.js";
import type { Pushes } from "./protocol.js";
import { reason } from "./refusal.js";

export type Matched = Pushes["queue.matched"];

interface Waiting {
  resolve(matched: Matched): void;
  reject(error: RookeryError): void;
}

export class Tickets {
  #waiting = new Map<string, Waiting>();
  #early = new Map<string, Message>();

  /** `unasked` is called for matches that no call waits for: the party's leader queued, or the page was reloaded. */
  constructor(private readonly unasked: (matched: Matched) => void) {}

  /** Resolves when a match is formed for the ticket; rejects with `queue.expired`. */
  wait(ticket: string, signal?: AbortSignal): Promise<Matched> {
    return new Promise<Matched>((resolve, reject) => {
      signal?.throwIfAborted();
      signal?.addEventListener("abort", () => reject(signal.reason), { once: true });
      this.#waiting.set(ticket, { resolve, reject });
      const early = this.#early.get(ticket);
      if (early) this.hear(early);
    }).finally(() => this.#waiting.delete(ticket));
  }

  hear(push: Message): void {
    const waiting = this.#waiting.get(push.ticket);
    this.#early.delete(push.ticket);
    if (waiting && push.type === "queue.matched") waiting.resolve(push as Message & Matched);
    else if (waiting && push.type === "queue.expired") waiting.reject(errorOf(reason("queue.expired", "nobody fitted in time")));
    else if (!waiting && push.type !== "queue.state") {
      // The caller receives the ticket in this turn of the event loop, and waits for it in the next.
      this.#early.set(push.ticket, push);
      setTimeout(() => {
        if (this.#early.delete(push.ticket) && push.type === "queue.matched") this.unasked(push as Message & Matched);
      });
    }
  }
}
