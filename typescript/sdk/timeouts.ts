// The timers of a script, on the node's timers. The functions of `setTimeout` and `setInterval` are in the match's memory, so they survive
// an undo, a move and a take-over, but no `save` and `load`. The timers of `ctx.after` and `ctx.every` are data, and are saved with the fields.

import type { Host } from "./host.ts";
import type { Context, Match } from "./rookery.d.ts";
import { report } from "./trouble.ts";

/** Timers below are those of `ctx.setTimer`. */
export const FIRST_TIMEOUT = 2 ** 31;

/** Three periods of 1000 / 60 ms are 50 ms, whichever way the division was rounded. */
const ROUNDING_MS = 0.001;

/** A delay as the node takes it. */
export function delayOf(ms: unknown): number {
  return Math.min(Math.max(Math.ceil(Number(ms)) || 0, 0), 2 ** 32 - 1);
}

/** A timer of `ctx.after`, or with the last two one of `ctx.every`. Saved matches have it in this form. */
export type MethodTimer = [method: string, args: unknown[], everyMs?: number, sinceMs?: number];

export class Timeouts {
  readonly #waiting = new Map<number, { run: () => void; everyMs: number | undefined }>();
  /** By id. */
  methods = new Map<number, MethodTimer>();
  /** How many were set. It is saved with the fields, which may hold ids. */
  count = 0;

  constructor(
    private readonly host: Host,
    private readonly owner: { readonly game: Match },
  ) {}

  set(run: () => void, afterMs: number, everyMs?: number): number {
    const id = this.#nextId();
    this.#waiting.set(id, { run, everyMs });
    this.host.setTimer(id, afterMs);
    return id;
  }

  after(ms: number, method: string, args: unknown[]): number {
    this.#check("after", ms, method);
    const id = this.#nextId();
    this.methods.set(id, [method, args]);
    this.host.setTimer(id, delayOf(ms));
    return id;
  }

  every(ms: number, method: string, args: unknown[]): number {
    this.#check("every", ms, method);
    if (!(ms >= 1 && ms < 2 ** 32)) throw new RangeError(`ctx.every takes a period from 1 ms to 49 days, not ${ms}`);
    const id = this.#nextId();
    this.methods.set(id, [method, args, ms, this.host.now()]);
    this.host.setTimer(id, delayOf(ms));
    return id;
  }

  clear(id: number): void {
    this.#waiting.delete(id);
    this.methods.delete(id);
    if (id >= FIRST_TIMEOUT) this.host.cancelTimer(id);
  }

  fire(id: number, ctx: Context): void {
    const [timer, due] = [this.methods.get(id), this.#waiting.get(id)];
    if (timer) this.#call(id, timer, ctx);
    else if (due) {
      if (due.everyMs === undefined) this.#waiting.delete(id);
      else this.host.setTimer(id, due.everyMs);
      due.run();
    } else {
      const remedy = "ctx.after and ctx.every outlast that";
      report(this.host, "timer_dropped", "", `a setTimeout or setInterval from before the match was loaded is dropped; ${remedy}`);
    }
  }

  /** Why this version cannot take the timers that were loaded. Its `load` has had the chance to clear them. */
  misfit(): string | undefined {
    const { game } = this.owner;
    for (const [method] of this.methods.values()) {
      const waits = `a timer waits for the method \`${method}\``.toWellFormed();
      if (typeof Reflect.get(game, method) !== "function")
        return `${waits}, which this version lacks. Keep it, or clear the timer in \`load\``;
      if (game.save) return `${waits}, and this version has a \`save\` of its own, which would lose it. Clear the timer in \`load\``;
    }
  }

  #call(id: number, [method, args, everyMs, sinceMs = 0]: MethodTimer, ctx: Context): void {
    if (everyMs === undefined) this.methods.delete(id);
    else {
      // From its beginning, so that lateness does not add up; and before the call, so that the node repeats it if that fails.
      const passedMs = this.host.now() - sinceMs;
      const periods = Math.floor((passedMs + ROUNDING_MS) / everyMs) + 1;
      this.host.setTimer(id, delayOf(periods * everyMs - passedMs - ROUNDING_MS));
    }
    const { game } = this.owner;
    Reflect.get(game, method).call(game, ctx, ...args);
  }

  #check(call: string, ms: unknown, method: unknown): void {
    const { game } = this.owner;
    if (typeof ms !== "number" || Number.isNaN(ms) || typeof method !== "string") {
      throw new TypeError(`ctx.${call} takes milliseconds, the name of a method and its arguments: ctx.${call}(800, "botTurn", bot)`);
    }
    if (typeof Reflect.get(game, method) !== "function") throw new TypeError(`ctx.${call}: the match has no method \`${method}\``);
    if (game.save) {
      const remedy = "Use ctx.setTimer with the method `timer`, or remove `save` and name what is not to be saved in `static transient`";
      throw new TypeError(`ctx.${call} is saved with the fields, and this match has a \`save\` of its own. ${remedy}`);
    }
  }

  #nextId(): number {
    // The last id is that of starting.ts.
    return FIRST_TIMEOUT + (this.count++ % (FIRST_TIMEOUT - 1));
  }
}
