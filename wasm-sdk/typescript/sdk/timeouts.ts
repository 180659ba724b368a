// Implements a script's timers on top of the node's timers. The callbacks of `setTimeout` and `setInterval` are in the match's memory, so
// they survive an undo, a move and a take-over, but not `save` and `load`. The timers of `ctx.after` and `ctx.every` are data, and are
// saved with the fields.

import type { Host } from "./host.ts";
import type { Context, Match } from "./rookery.d.ts";
import { report } from "./trouble.ts";

/** The first timer id that the SDK assigns itself. Lower ids belong to `ctx.setTimer`. */
export const FIRST_TIMEOUT = 2 ** 31;

/** The tolerance for float error in the periods of `ctx.every`. Three periods of 1000 / 60 ms then make 50 ms, however they round. */
const ROUNDING_MS = 0.001;

/** The longest delay of a node's timer: 32 bits of milliseconds, or 49 days. A longer timer is set again until it is due. */
const DELAY_MS_MAX = 2 ** 32 - 1;

/** The `sinceMs` of a repeating timer that has paused for a sleep. Its periods count from its next call. */
const PAUSED = -1;

/** Converts a delay to whole milliseconds, rounded up and at least 0. */
export function delayOf(ms: unknown): number {
  return Math.max(Math.ceil(Number(ms)) || 0, 0);
}

/**
 * A timer of `ctx.after`, or of `ctx.every` if it has `everyMs` and `sinceMs`. `dueMs` is set only if the delay is too long for the node's
 * timers. Saves store timers in this form.
 */
export type MethodTimer = [method: string, args: unknown[], everyMs?: number, sinceMs?: number, dueMs?: number];

export class Timeouts {
  readonly #waiting = new Map<number, { run: () => void; everyMs: number | undefined; dueMs: number | undefined }>();
  /** The timers that call a method of the match (`ctx.after` and `ctx.every`), by id. */
  methods = new Map<number, MethodTimer>();
  /** How many timer ids have been issued. It is saved with the match's fields, since these may hold ids. */
  count = 0;

  constructor(
    private readonly host: Host,
    private readonly owner: { readonly game: Match },
  ) {}

  set(run: () => void, afterMs: number, everyMs?: number): number {
    const id = this.#nextId();
    this.#waiting.set(id, { run, everyMs, dueMs: this.#arm(id, afterMs) });
    return id;
  }

  after(ms: number, method: string, args: unknown[]): number {
    this.#check("after", ms, method);
    const id = this.#nextId();
    const dueMs = this.#arm(id, delayOf(ms));
    this.methods.set(id, dueMs === undefined ? [method, args] : [method, args, undefined, undefined, dueMs]);
    return id;
  }

  /** Implements `ctx.setTimer`. A delay too long for the node's timers is kept like a timer of `ctx.after`, but under the given id. */
  setNumbered(id: number, ms: unknown): void {
    const [afterMs, { game }] = [delayOf(ms), this.owner];
    if (afterMs > DELAY_MS_MAX && afterMs < Infinity && game.save) {
      throw new RangeError(
        `ctx.setTimer takes up to 49 days in a match with a \`save\` of its own, not ${ms} ms. Set it again when it fires`,
      );
    }
    const dueMs = this.#arm(id, afterMs);
    if (dueMs === undefined || game.save || !game.timer) this.methods.delete(id);
    else this.methods.set(id, ["timer", [id], undefined, undefined, dueMs]);
  }

  cancelNumbered(id: number): void {
    this.methods.delete(id);
    this.host.cancelTimer(id);
  }

  /**
   * Tells the node, during `save`, how to treat the timers if the match sleeps. The node pauses the timers that are cancelled here, and
   * stores a snapshot of the match's memory if a timer is set here. These calls are only markers, and change no timer.
   */
  noteForSleep(): void {
    let unsaved: number | undefined;
    for (const [id, timer] of this.methods) if (timer[2] !== undefined) this.host.cancelTimer(id);
    for (const [id, { everyMs }] of this.#waiting) {
      if (everyMs === undefined) unsaved = id;
      else this.host.cancelTimer(id);
    }
    if (this.#waiting.size > 0) this.host.setTimer(unsaved ?? DELAY_MS_MAX, 1);
  }

  noteWoken(): void {
    for (const timer of this.methods.values()) if (timer[2] !== undefined) timer[3] = PAUSED;
  }

  every(ms: number, method: string, args: unknown[]): number {
    this.#check("every", ms, method);
    if (!(ms >= 1 && ms <= DELAY_MS_MAX)) throw new RangeError(`ctx.every takes a period from 1 ms to 49 days, not ${ms}`);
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
    const dueMs = timer ? timer[4] : due?.dueMs;
    if (dueMs !== undefined && dueMs > this.host.now()) this.#arm(id, dueMs - this.host.now());
    else if (timer) this.#call(id, timer, ctx);
    else if (due) {
      if (due.everyMs === undefined) this.#waiting.delete(id);
      else due.dueMs = this.#arm(id, due.everyMs);
      due.run();
    } else {
      const remedy = "ctx.after and ctx.every outlast that";
      report(this.host, "timer_dropped", "", `a setTimeout or setInterval from before the match was loaded is dropped; ${remedy}`);
    }
  }

  /**
   * Returns why this version cannot run the timers that were loaded, or undefined if it can. It is called after the author's `load`, which
   * may have cleared them.
   */
  misfit(): string | undefined {
    const { game } = this.owner;
    for (const [method] of this.methods.values()) {
      const waits = `a timer waits for the method \`${method}\``.toWellFormed();
      if (typeof Reflect.get(game, method) !== "function")
        return `${waits}, which this version lacks. Keep it, or clear the timer in \`load\``;
      if (game.save) return `${waits}, and this version has a \`save\` of its own, which would lose it. Clear the timer in \`load\``;
    }
  }

  /** Sets the node's timer. If the delay is too long for the node, returns the time at which it is really due. */
  #arm(id: number, afterMs: number): number | undefined {
    this.host.setTimer(id, Math.min(afterMs, DELAY_MS_MAX));
    return afterMs > DELAY_MS_MAX ? this.host.now() + afterMs : undefined;
  }

  #call(id: number, timer: MethodTimer, ctx: Context): void {
    if (timer[3] === PAUSED) timer[3] = this.host.now();
    const [method, args, everyMs, sinceMs = 0] = timer;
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
