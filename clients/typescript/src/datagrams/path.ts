// Monitors the network path of the datagrams: whether it works, its round-trip time, and whether it loses packets. Does no I/O.
// `protocol/datagrams/src/sequencer/path.rs` has the same rules, and explains the timing constants.

import type { Header } from "./envelope.js";

const NEVER = Number.POSITIVE_INFINITY;
const CONFIRM_MS = 100;
const LOSSY_FOR_MS = 30_000;
const FRESH_FOR_MS = 5000;
const FIRST_PROBE_MS = 250;
const LAST_PROBE_MS = 2000;
const FIRST_REST_MS = 1000;
const LAST_REST_MS = 30_000;
const ROUND_TRIP_MAX_MS = 1000;
const TIMED_MAX = 32;

export class Path {
  phase: "probing" | "working" | "closed" = "probing";
  /** When the current phase began. While probing, backoff can put this in the future: earlier answers do not end the probing. */
  #since = 0;
  #probeAt = 0;
  #pauseMs = FIRST_PROBE_MS;
  #restMs = FIRST_REST_MS;
  /** The sequence number of the last datagram sent. `#echoed` is the last one that the peer echoed back. */
  #sent = 0;
  #echoed = 0;
  /** The sequence number of the last datagram received from the peer. `#newestHeard` is the highest, which differs after reordering. */
  #lastHeard = 0;
  #newestHeard: number | undefined;
  #answerAt = NEVER;
  /** Since when an acknowledgement is outstanding: the send time of the first datagram that needs one since the last was received. */
  #waitsSince = NEVER;
  /** The sequence number and send time of each datagram that awaits an acknowledgement, for measuring the round-trip time. */
  readonly #timed: [number, number][] = [];
  #roundTripMs: number | undefined;
  #seesLossUntil = 0;
  /** The header of the newest datagram from the peer. */
  #ofPeer: Header | undefined;

  /** How long an acknowledgement may take before it counts as lost. */
  get answerWithinMs(): number {
    return (this.#roundTripMs ?? CONFIRM_MS) + CONFIRM_MS + 50;
  }

  /** How long the path may go without any acknowledgement before it counts as failed. */
  get patienceMs(): number {
    return 2 * (this.#roundTripMs ?? CONFIRM_MS) + 400;
  }

  get nextWake(): number {
    if (this.phase === "closed") return NEVER;
    return Math.min(this.#answerAt, this.phase === "probing" ? this.#probeAt : this.#waitsSince + this.patienceMs);
  }

  hasLoss(now: number): boolean {
    return this.#ofPeer?.seesLoss || now < this.#seesLossUntil;
  }

  hasFreshLoss(now: number): boolean {
    return this.#ofPeer?.seesFreshLoss || this.#seesFreshLoss(now);
  }

  #seesFreshLoss(now: number): boolean {
    return now + LOSSY_FOR_MS - FRESH_FOR_MS < this.#seesLossUntil;
  }

  heard(now: number, header: Header, hasFrames: boolean): void {
    const { count, echo, asks } = header;
    const ahead = (count - (this.#newestHeard ?? count - 1)) & 255;
    const isNewest = ahead >= 1 && ahead <= 128;
    const hasMissed = isNewest && ahead > 1;
    if (isNewest) {
      this.#newestHeard = count;
      this.#ofPeer = header;
    }
    this.#lastHeard = count;
    if (asks || (hasMissed && now >= this.#seesLossUntil)) this.#answerAt = now;
    else if (hasFrames) this.#answerAt = Math.min(this.#answerAt, now + CONFIRM_MS);
    if (hasMissed) this.#seesLossUntil = now + LOSSY_FOR_MS;
    if (echo === this.#echoed) return;
    this.#echoed = echo;
    this.#waitsSince = NEVER;
    const timed = this.#timed.splice(0, this.#timed.map(([sent]) => sent).lastIndexOf(echo) + 1).pop();
    if (timed) {
      const tookMs = Math.min(now - timed[1], ROUND_TRIP_MAX_MS);
      this.#roundTripMs = Math.floor((3 * (this.#roundTripMs ?? tookMs) + tookMs) / 4);
    }
    if (this.phase !== "probing" || now < this.#since) return;
    this.phase = "working";
    this.#since = now;
  }

  /** Falls back to the socket if no acknowledgement has arrived within `patienceMs`. */
  giveUpIfSilent(now: number): void {
    if (this.phase !== "working" || now < this.#waitsSince + this.patienceMs) return;
    if (now >= this.#since + LAST_REST_MS) this.#restMs = FIRST_REST_MS;
    this.phase = "probing";
    this.#since = this.#probeAt = now + this.#restMs;
    this.#pauseMs = FIRST_PROBE_MS;
    this.#restMs = Math.min(2 * this.#restMs, LAST_REST_MS);
  }

  /** Returns whether a probe is due, which the caller then sends. */
  takeProbe(now: number): boolean {
    if (this.phase !== "probing" || now < this.#probeAt) return false;
    this.#probeAt = now + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, LAST_PROBE_MS);
    return true;
  }

  owesAnswer(now: number): boolean {
    return this.phase !== "closed" && this.#answerAt <= now;
  }

  /** Returns the header for a datagram that is being sent now, and records the send. */
  header(now: number, received: number, asks: boolean, hasFrames: boolean): Header {
    this.#sent = (this.#sent + 1) & 255;
    this.#answerAt = NEVER;
    if (asks || hasFrames) {
      this.#waitsSince = Math.min(this.#waitsSince, now);
      if (this.#timed.push([this.#sent, now]) > TIMED_MAX) this.#timed.shift();
    }
    const [seesLoss, seesFreshLoss] = [now < this.#seesLossUntil, this.#seesFreshLoss(now)];
    return { seesLoss, seesFreshLoss, asks, count: this.#sent, echo: this.#lastHeard, received };
  }
}
