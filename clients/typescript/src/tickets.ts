// Tracks matchmaking tickets: those that a call waits for, and the server's pushes about the others. A player has one ticket per queue, so
// identical calls share it, and a different call replaces it.

import { errorOf, overtaken, RookeryError } from "./errors.js";
import type { Message } from "./frames.js";
import { Turns } from "./locks.js";
import type { Pushes, Requests } from "./protocol.js";
import { reason } from "./refusal.js";
import type { Requester } from "./requester.js";
import { IGNORE, onAbort } from "./signals.js";

export type Matched = Pushes["queue.matched"];

/** How many times to try joining a formed match that answers `unavailable`. Its other players are waiting for this one. */
const JOIN_TRIES = 3;

interface Caller {
  /** Joins the match, and resolves the call with it. */
  join(match: string): Promise<void>;
  readonly signal: AbortSignal | undefined;
  reject(error: unknown): void;
}

interface Entry {
  readonly queue: string;
  /** The `queue.join` request as JSON, used to recognize identical calls. */
  readonly asked: string;
  readonly callers: Set<Caller>;
  /** The ticket's id. Empty until the server has answered, and again once the ticket is used or cancelled. */
  ticket: string;
  /** The match that was formed; empty while the ticket waits. */
  match: string;
}

export class Tickets {
  readonly #entries = new Set<Entry>();
  /**
   * By queue, the ticket left over from a session that has ended. Its `queue.leave` may be lost or still in flight, so it is cancelled
   * again before queueing.
   */
  readonly #old = new Map<string, string>();
  // The server may answer a queue's requests in any order, so one is under way at a time.
  readonly #turns = new Turns();

  /** `unasked` is called for the pushes of tickets that no call waits for: the party's leader queued, or the page was reloaded. */
  constructor(
    private readonly server: Requester,
    private readonly unasked: (push: Message) => void,
  ) {}

  /** Waits in the queue for a match, and resolves to what `join` returns for its id. Rejects with `queue.expired` if the ticket expires. */
  wait<T>(fields: Requests["queue.join"], join: (match: string) => Promise<T>, signal?: AbortSignal): Promise<T> {
    let done = IGNORE;
    return new Promise<T>((resolve, reject) => {
      // Once a match is formed the signal belongs to the join, which may have got its seat already.
      done = onAbort(signal, (why) => entry.match || this.#drop(entry, caller, why));
      const caller = { join: (match: string) => join(match).then(resolve), reject, signal };
      const entry = this.#entry(fields);
      entry.callers.add(caller);
    }).finally(() => done());
  }

  hear(push: Message, isLate = false): void {
    const entry = Array.from(this.#entries).find(({ ticket }) => ticket === push.ticket);
    if (!entry) {
      // The answer with the ticket may have come in this turn of the event loop, and is then read before the next.
      if (!isLate) setTimeout(() => this.hear(push, true));
      else this.unasked(push);
    } else if (push.type === "queue.expired") {
      entry.ticket = "";
      this.#end(entry, errorOf(reason("queue.expired", "nobody fitted in time, or the party has changed or has another match")));
    } else if (push.type === "queue.matched" && push.match !== entry.match) {
      entry.match = push.match;
      for (const caller of entry.callers) void this.#join(entry, caller, push.match);
    }
  }

  /** Rejects the calls that wait for a match, because the session has ended. Returns their tickets. */
  stop(error: RookeryError): string[] {
    return Array.from(this.#entries).flatMap((entry) => {
      const { ticket, match } = entry;
      entry.ticket = "";
      if (ticket) this.#old.set(entry.queue, ticket);
      if (!match) this.#end(entry, error);
      return ticket || [];
    });
  }

  #entry(fields: Requests["queue.join"]): Entry {
    const [{ queue }, asked] = [fields, JSON.stringify(fields)];
    const before = Array.from(this.#entries).find((entry) => entry.queue === queue && !entry.match);
    if (before?.asked === asked) return before;
    if (before) this.#end(before, overtaken());
    const entry: Entry = { queue, asked, callers: new Set(), ticket: "", match: "" };
    this.#entries.add(entry);
    const enter = async () => {
      const old = this.#old.get(queue);
      this.#old.delete(queue);
      if (old) await this.#leave(old);
      if (this.#entries.has(entry)) entry.ticket = (await this.server.request("queue.join", fields)).ticket;
    };
    this.#turns.take(queue, enter).catch((error) => this.#end(entry, error));
    return entry;
  }

  async #join(entry: Entry, caller: Caller, match: string, tries = JOIN_TRIES): Promise<void> {
    const { ticket } = entry;
    try {
      await caller.join(match);
      entry.ticket = "";
      this.#drop(entry, caller);
    } catch (error) {
      const code = error instanceof RookeryError ? error.code : "";
      if (code === "unavailable" && tries > 1) return this.#join(entry, caller, match, tries - 1);
      // Another page of the player has the seat, and would lose it with the ticket.
      if (code === "forbidden") entry.ticket = "";
      // A match that was formed and lost before the player came puts the ticket back into the queue.
      const isLost = code.startsWith("match.") && code !== "match.refused";
      const status = isLost && (await this.server.request("queue.status", { ticket }).catch(IGNORE));
      if (!status || status.state === "expired" || !entry.ticket || caller.signal?.aborted) this.#drop(entry, caller, error);
      else if (entry.match === match) entry.match = "";
    }
  }

  #end(entry: Entry, error: unknown): void {
    for (const caller of entry.callers) this.#drop(entry, caller, error);
  }

  /** Rejects one caller and removes it from the ticket. If it was the last caller, cancels the ticket. */
  #drop(entry: Entry, caller: Caller, error?: unknown): void {
    caller.reject(error);
    entry.callers.delete(caller);
    if (entry.callers.size || !this.#entries.delete(entry)) return;
    void this.#turns.take(entry.queue, async () => entry.ticket && this.#leave(entry.ticket));
  }

  #leave(ticket: string): Promise<unknown> {
    return this.server.request("queue.leave", { ticket }).catch(IGNORE);
  }
}
