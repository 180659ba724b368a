// Estimates the server's time, as an offset from the client's monotonic clock. Does no I/O: it is given the answers that carry a time, and
// reports when a ping is due.
//
// The node read its clock at some point within a round trip, so the fastest recent round trip gives the best estimate.
// `clients/rust/src/machine/server_clock.rs` has the same rules.

// Opening a session takes longer than a ping, and a page that loads is busy. So pings follow, until one is this fast.
const PINGS_MAX = 3;
const FAST_MS = 10;
// A busy connection has no other pings. Two clocks drift apart by a few milliseconds in this time.
const EVERY_MS = 60_000;
// A round trip counts as a millisecond slower for each such time since it was measured.
const AGEING_MS = 2000;
// Both ends count in whole milliseconds.
const ROUNDING_MS = 4;

export class ServerClock {
  /** The server's Unix time minus the client's monotonic time. `undefined` until a node has sent its time. */
  offset: number | undefined;
  /** When the next ping for clock synchronization is due. No timer is set for it, because an idle connection is pinged anyway. */
  dueAt = 0;
  #tripMs = 0;
  #measuredAt = 0;
  #pingsLeft = 0;

  /** Restarts clock synchronization after a session was opened, since the new node's clock may differ. */
  opened(now: number): void {
    this.#pingsLeft = PINGS_MAX;
    this.dueAt = now;
  }

  pinged(now: number): void {
    this.#pingsLeft = Math.max(0, this.#pingsLeft - 1);
    this.dueAt = now + EVERY_MS;
  }

  /** Updates the estimate from an answer that carries the server's `time`. Its request was sent at `sentAt`. */
  heard(now: number, sentAt: number, time: number): void {
    const tripMs = now - sentAt;
    const offset = time + Math.floor(tripMs / 2) - now;
    const isBetter = tripMs <= this.#tripMs + (now - this.#measuredAt) / AGEING_MS;
    // If both cannot be right the newer one is: the device has slept, or the node's clock was set.
    if (this.offset === undefined || isBetter || 2 * Math.abs(offset - this.offset) > tripMs + this.#tripMs + ROUNDING_MS) {
      this.offset = offset;
      this.#tripMs = tripMs;
      this.#measuredAt = now;
    }
    if (tripMs <= FAST_MS) this.#pingsLeft = 0;
    this.dueAt = this.#pingsLeft ? now : now + EVERY_MS;
  }
}
