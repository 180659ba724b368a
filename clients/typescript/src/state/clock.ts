// The match time to show: two ticks and the observed jitter behind the frames. Pure. It never runs backwards or beyond the newest frame, and
// follows a change of the network by running up to a tenth faster or slower.

interface Arrival {
  at: number;
  /** The frame's match time less the time of its arrival: the higher, the faster it came. */
  lead: number;
}

// The fastest frame of so long a time says how the two clocks differ. It is short because a take-over changes the difference at once.
const LEAD_MS = 500;
const JITTER_MS = 3000;
const ARRIVALS_MAX = 200;
// A frame that is later than this was stalled. Waiting for such frames would cost more than holding still does.
const STALL_MS = 250;
const COVERED = 0.95;
const CATCH_UP_MS = 400;
const SLEW_MAX = 0.1;

export class Clock {
  #arrivals: Arrival[] = [];
  /** The wanted offset of the time shown from the local time. */
  #offset = 0;
  #newest = 0;
  #shown = Number.NEGATIVE_INFINITY;
  /** Whether the last reading was held at the newest frame, or there was none. */
  #isHeld = true;
  #readAt = 0;

  /** A frame of this match time has arrived. */
  hear(now: number, time: number, tickMs: number): void {
    const arrivals = this.#arrivals;
    arrivals.push({ at: now, lead: time - now });
    while (arrivals.length > ARRIVALS_MAX || (arrivals[0] as Arrival).at < now - JITTER_MS) arrivals.shift();
    let best = time - now;
    for (const { at, lead } of arrivals) if (at >= now - LEAD_MS) best = Math.max(best, lead);
    const delays = arrivals.map(({ lead }) => Math.max(0, best - lead)).filter((delay) => delay <= STALL_MS);
    const jitter = delays.sort((one, other) => one - other)[Math.floor(COVERED * (delays.length - 1))] as number;
    this.#offset = best - jitter - 2 * tickMs;
    this.#newest = time;
  }

  read(now: number): number {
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
}
