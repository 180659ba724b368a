// Spreads the cues of live clips over time, as the match made them. Pure. A cue waits for about one clip, and never for more than two clips
// and 270 ms after the newest one. So taking the due cues after each clip bounds the queue, also in a tab whose timers stand still.

import { type Cue, takeWhile } from "./cues.js";

// A clip may be this late without a hitch.
const MARGIN_MS = 20;
// Beyond one clip and this much, the playout jumps. Below, it runs up to a twentieth faster or slower.
const STALL_MS = 250;
const SLEW_MAX = 0.05;
// The share of its error by which each clip corrects the offset.
const GAIN = 0.1;

export class Playout {
  #cues: Cue[] = [];
  /** The local time at which a cue is due, less its match time. */
  #offset = Number.NEGATIVE_INFINITY;
  #newest = 0;

  /** When the next cue is due, if one waits. */
  get dueAt(): number | undefined {
    return this.#cues[0] && this.#cues[0].at + this.#offset;
  }

  add(now: number, cues: readonly Cue[], everyMs: number): void {
    const last = cues[cues.length - 1];
    if (!last) return;
    this.#cues = this.#cues.concat(cues);
    this.#newest = last.at;
    const wanted = now + everyMs + MARGIN_MS - last.at;
    const error = wanted - this.#offset;
    if (Math.abs(error) > everyMs + STALL_MS) this.#offset = wanted;
    else this.#offset += Math.sign(error) * Math.min(Math.abs(error) * GAIN, everyMs * SLEW_MAX);
  }

  /** Returns the cues that are due. Those from before the match's clock went back are due at once. */
  take(now: number): Cue[] {
    return takeWhile(this.#cues, ({ at }) => at + this.#offset <= now || at > this.#newest);
  }
}
