// Computes the match time to draw: two ticks plus the measured jitter behind the received frames. Does no I/O. That time never runs
// backwards or past the newest frame. It adapts to network changes by running up to 10% faster or slower.

// The fastest frame of so long a time says how the two clocks differ. It is short because a take-over changes the difference at once.
const LEAD_MS = 500;
const JITTER_MS = 3000;
const ARRIVALS_MAX = 200;
// A frame that is later than this was stalled. Waiting for such frames would cost more than holding still does.
const STALL_MS = 250;
const COVERED = 0.95;
const CATCH_UP_MS = 400;
const SLEW_MAX = 0.1;

/**
 * Scratch buffer for the jitter percentile. It holds the longest frame delays in descending order: those above the percentile, the one at
 * it, and a spare slot.
 */
const longest = new Float64Array(Math.ceil((1 - COVERED) * ARRIVALS_MAX) + 2);

export class Clock {
  /** The arrival times of recent frames. `#leads` has each one's match time minus its arrival time, higher for a faster frame. */
  readonly #arrivals: number[] = [];
  readonly #leads: number[] = [];
  /** The target offset of the drawn match time from local time. Each frame clears it, and the next `read` recomputes it. */
  #offset: number | undefined = 0;
  #tickMs = 0;
  #newest = 0;
  #shown = Number.NEGATIVE_INFINITY;
  /** Whether the last `read` was clamped to the newest frame's time. Also true before the first `read`. */
  #isHeld = true;
  #readAt = 0;

  /** Records the arrival of a frame with this match time. */
  hear(now: number, time: number, tickMs: number): void {
    const arrivals = this.#arrivals;
    arrivals.push(now);
    this.#leads.push(time - now);
    while (arrivals.length > ARRIVALS_MAX || (arrivals[0] as number) < now - JITTER_MS) {
      arrivals.shift();
      this.#leads.shift();
    }
    this.#offset = undefined;
    this.#tickMs = tickMs;
    this.#newest = time;
  }

  read(now: number): number {
    this.#offset ??= this.#findOffset();
    const passed = Math.max(0, now - this.#readAt);
    const target = now + this.#offset;
    const error = target - (this.#shown + passed);
    let time = target;
    if (!this.#isHeld && Math.abs(error) <= STALL_MS) {
      time = this.#shown + passed * (1 + Math.max(-SLEW_MAX, Math.min(error / CATCH_UP_MS, SLEW_MAX)));
    }
    this.#readAt = now;
    this.#isHeld = time > this.#newest;
    this.#shown = Math.max(this.#shown, Math.min(time, this.#newest));
    return this.#shown;
  }

  #findOffset(): number {
    const arrivals = this.#arrivals;
    const leads = this.#leads;
    const since = (arrivals[arrivals.length - 1] as number) - LEAD_MS;
    let best = Number.NEGATIVE_INFINITY;
    for (let at = leads.length; at-- && (arrivals[at] as number) >= since;) best = Math.max(best, leads[at] as number);
    let count = 0;
    longest.fill(0);
    for (let index = 0; index < leads.length; index++) {
      const delay = best - (leads[index] as number);
      if (delay > STALL_MS) continue;
      count += 1;
      let at = longest.length - 1;
      for (; at && (longest[at - 1] as number) < delay; at--) longest[at] = longest[at - 1] as number;
      longest[at] = delay;
    }
    const jitter = longest[count - 1 - Math.floor(COVERED * (count - 1))] as number;
    return best - jitter - 2 * this.#tickMs;
  }
}
