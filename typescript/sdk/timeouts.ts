// `setTimeout` and `setInterval` on the node's timers. Their functions are in the match's memory, so they survive an undo, a move and a
// take-over, but no `save` and `load`.

import { type Host, LEVELS } from "./host.ts";

/** Timers below are those of `ctx.setTimer`. */
export const FIRST_TIMEOUT = 2 ** 31;

/** A delay as the node takes it. */
export function delayOf(ms: unknown): number {
  return Math.min(Math.max(Math.ceil(Number(ms)) || 0, 0), 2 ** 32 - 1);
}

export class Timeouts {
  readonly #waiting = new Map<number, { run: () => void; everyMs: number | undefined }>();
  /** How many were set. It is saved with the fields, which may hold ids. */
  count = 0;

  constructor(private readonly host: Host) {}

  set(run: () => void, afterMs: number, everyMs?: number): number {
    const id = FIRST_TIMEOUT + (this.count++ % FIRST_TIMEOUT);
    this.#waiting.set(id, { run, everyMs });
    this.host.setTimer(id, afterMs);
    return id;
  }

  clear(id: number): void {
    this.#waiting.delete(id);
    if (id >= FIRST_TIMEOUT) this.host.cancelTimer(id);
  }

  fire(id: number): void {
    const due = this.#waiting.get(id);
    if (!due) {
      this.host.log(LEVELS.warn, "a setTimeout or setInterval from before the match was loaded is dropped; ctx.setTimer outlasts that");
      return;
    }
    if (due.everyMs === undefined) this.#waiting.delete(id);
    else this.host.setTimer(id, due.everyMs);
    due.run();
  }
}
