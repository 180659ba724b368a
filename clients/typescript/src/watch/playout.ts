// The jitter buffer for watching live: releases each clip's cues (messages and state frames) with their original timing. Does no I/O. A
// cue is delayed by about one clip interval, and is due at most two intervals plus 270 ms after the newest clip. So taking the due cues
// after each clip bounds the queue, even in a tab whose timers are suspended.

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
  /** The offset to add to a cue's match time to get the local time at which it is due. */
  #offset = Number.NEGATIVE_INFINITY;
  #newest = 0;

  /** The local time at which the next buffered cue is due, if there is one. */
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

  /** Removes and returns the cues that are due. If the match's clock has gone back, the cues from before that are due at once. */
  take(now: number): Cue[] {
    return takeWhile(this.#cues, ({ at }) => at + this.#offset <= now || at > this.#newest);
  }
}
