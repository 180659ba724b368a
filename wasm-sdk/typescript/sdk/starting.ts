// Keeps joins waiting while an `async start` runs, by setting a timer whose id is in the manifest. The node seats nobody while it is set.

import type { Awaited } from "./awaited.ts";
import { engine, type Host } from "./host.ts";
import type { Manifest } from "./rookery.d.ts";

export const START_TIMER = 2 ** 32 - 1;

/** The match ends if its `async start` neither finishes nor gets an answer to a request for this long. */
export const START_STALL_MS = 30_000;

export class Starting {
  isPending = false;

  constructor(
    private readonly host: Host,
    private readonly awaited: Awaited,
    private readonly joinsAwait: Manifest["joinsAwait"],
  ) {}

  /** Takes the return value of `start`. If that is a promise, joins begin to wait for it, unless `joinsAwait` is `"nothing"`. */
  follow(result: unknown): void {
    if (!(result instanceof Promise) || this.joinsAwait === "nothing") return;
    this.isPending = true;
    const end = (): void => this.#end();
    result.then(end, end);
  }

  /** Lets joins proceed if `start` no longer blocks them, or else restarts the stall timeout. Called after `start` and each answer. */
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
