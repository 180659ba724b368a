// Detects early that the node of an open connection is gone, as when its host has vanished and nothing closes the socket. Does no I/O.
//
// Silence alone proves little: the client's own network may be slow or down. So when a ping goes unanswered, the client opens probe
// sockets to other nodes. The session moves only if a probe opens while the connection is still silent. Otherwise the slower heartbeat
// timeout of `link.ts` decides. `clients/rust/src/machine/lookout.rs` has the same rules.

import type { Places } from "./places.js";

const NEVER = Number.POSITIVE_INFINITY;
// The silence after which a ping is sent: while the player has a seat to lose, and while an answer is due.
const SEATED_MS = 2000;
const ASKED_MS = 1000;
// How long a ping may take before other nodes are tried, unless answers were slow of late.
const PATIENCE_MS = 1250;
const SLOW_FOR_MS = 60_000;
// A node may have told an address that only other nodes reach, so one more is tried after each pause.
const PROBE_EVERY_MS = 750;
const PROBES_MAX = 4;
// When a page or a network comes back, what waited on the old socket arrives together with the probe's answer.
const CONFIRM_MS = 250;

export class Lookout {
  /** The URLs of other nodes to which the driver should hold probe sockets. A probe only tests reachability and carries no messages. */
  probes: string[] = [];
  #heardAt = NEVER;
  #askedAt = NEVER;
  #pingedAt = NEVER;
  #dueAt = NEVER;
  #reached: string | null = null;
  #slowMs = 0;
  #slowUntil = 0;

  constructor(private readonly places: Places) {}

  nextWake(isSeated: boolean): number {
    if (this.#pingedAt !== NEVER) return this.#dueAt;
    return Math.min(isSeated ? this.#heardAt + SEATED_MS : NEVER, this.#askedAt + ASKED_MS);
  }

  /** Records that a message arrived on the open connection, which ends any probing. */
  heard(now: number): void {
    if (this.#pingedAt !== NEVER) this.#took(now);
    this.stop();
    this.#heardAt = now;
  }

  asked(now: number): void {
    if (this.#heardAt !== NEVER) this.#askedAt = Math.min(this.#askedAt, now);
  }

  /** Records that a ping was sent. `chance`, from 0 to 1, adds jitter so that one node's players do not all probe other nodes at once. */
  pinged(now: number, chance: number): void {
    if (this.#pingedAt !== NEVER) return;
    this.#pingedAt = now;
    this.#dueAt = now + Math.max(PATIENCE_MS, now < this.#slowUntil ? 2 * this.#slowMs : 0) + chance * CONFIRM_MS;
  }

  /** Records that the probe socket to this URL has opened. */
  reached(now: number, url: string): void {
    if (this.#reached || !this.probes.includes(url)) return;
    this.#reached = url;
    this.#dueAt = now + CONFIRM_MS;
  }

  /** Stops monitoring and drops all probes. Called when there is no open connection. */
  stop(): void {
    if (this.probes.length) this.probes = [];
    this.#reached = null;
    this.#heardAt = this.#askedAt = this.#pingedAt = NEVER;
  }

  /** Returns the action that is due now: a ping, or a move to the node that a probe reached, which becomes `places.current`. */
  wake(now: number, isSeated: boolean): "ping" | "move" | null {
    if (now < this.nextWake(isSeated)) return null;
    if (this.#pingedAt === NEVER) return "ping";
    if (this.#reached) {
      // A frame that is too large for a slow link would be cut off on every connection. So each move makes the next one wait longer.
      this.#took(now);
      this.places.prefer(this.#reached);
      return "move";
    }
    const next = this.places.upcoming.slice(0, PROBES_MAX)[this.probes.length];
    if (next) this.probes = [...this.probes, next];
    this.#dueAt = next ? now + PROBE_EVERY_MS : NEVER;
    return null;
  }

  /** Remembers how long the ping took, unless a much slower one is still remembered. */
  #took(now: number): void {
    const ms = now - this.#pingedAt;
    if (now < this.#slowUntil && 2 * ms < this.#slowMs) return;
    this.#slowMs = ms;
    this.#slowUntil = now + SLOW_FOR_MS;
  }
}
