// Keeps joins waiting while an `async start` runs. The node gives nobody a seat while the timer is set that the manifest names.

import type { Awaited } from "./awaited.ts";
import { engine, type Host } from "./host.ts";
import type { Manifest } from "./rookery.d.ts";

export const START_TIMER = 2 ** 32 - 1;

/** A `start` that gets no answer for this long ends its match. */
export const START_STALL_MS = 30_000;

export class Starting {
  isPending = false;

  constructor(
    private readonly host: Host,
    private readonly awaited: Awaited,
    private readonly joinsAwait: Manifest["joinsAwait"],
  ) {}

  /** Takes what `start` has returned. */
  follow(result: unknown): void {
    if (!(result instanceof Promise) || this.joinsAwait === "nothing") return;
    this.isPending = true;
    const end = (): void => this.#end();
    result.then(end, end);
  }

  /** Comes after the first call, and after each answer. */
  advance(): void {
    if (!this.isPending) return;
    engine.settle();
    // It waits for a timer or for players, as a countdown or a game loop does.
    if (this.joinsAwait === "requests" && this.awaited.isIdle) this.#end();
    if (this.isPending) this.host.setTimer(START_TIMER, START_STALL_MS);
  }

  #end(): void {
    if (this.isPending) this.host.cancelTimer(START_TIMER);
    this.isPending = false;
  }
}
