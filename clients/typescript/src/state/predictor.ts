// Client-side prediction. Each input is applied to the predicted rows at once, and is kept until a server frame includes it. After each
// frame, the remaining inputs are replayed on the server's rows. Does no I/O: it is given the time, and its `World` sends the inputs. Its
// `Scope` determines whether `#row` is one row or the whole state.

import { bindMembers, keepWritable } from "../handles.js";
import type { SeatInput } from "../port.js";
import { fadeOf, Motion } from "./motion.js";
import { Bodies, type Leaf, type Scope } from "./scope.js";
import type { Drawing } from "./screen.js";
import { isSame, type Struct } from "./values.js";

/** A predicted row, from `world.predict`. */
export interface Prediction<Row, Input = unknown> {
  /** The row after all inputs so far, rounded as the server will. It is undefined while the state has no such row. */
  readonly row: Row | undefined;
  /** How many times a prediction was checked against a server frame that includes a predicted input. */
  readonly predictions: number;
  /** How many times the server's row differed from the prediction, in a field that the step function writes. */
  readonly mispredictions: number;
  /** Runs the due prediction steps. Each reads an input from `readControls`, sends it and applies it. `undefined` skips the step. */
  advance(now: number, readControls: (row: Row) => Input | undefined): void;
  /** Ends the prediction. `world.at` then interpolates the row like any other. */
  stop(): void;
}

/** Predicted rows, from `world.predictRows`. */
export interface RowsPrediction<State, Input = unknown> extends Omit<Prediction<State, Input>, "row"> {
  /** The state after all inputs so far. It is undefined between a transfer and the new match's first view. */
  readonly state: State | undefined;
}

/** The operations that a predictor needs from its `World`, the synced state. */
export interface PredictorHost {
  /** Returns the server's version of the row, and the number `n` of the last input that it includes. */
  truth(): { row: Struct; scope: Scope; n: number } | undefined;
  /** Sends an input, unless the match is over. `settled` is later called with whether it was applied. */
  send(input: unknown, settled: (isApplied: boolean) => void): SeatInput | undefined;
  /** Returns the factor by which to multiply the input rate `hz`. */
  pace(): number;
  stopped(): void;
}

interface Pending {
  readonly input: SeatInput;
  /** The predicted rows after this input. */
  expected: Bodies;
  isApplied: boolean;
}

// Without frames the row stops after a second. The seat has at most 128 inputs under way.
const AHEAD_MS = 1000;
const AHEAD_MAX = 120;
// A page that was busy for longer makes up for only so much.
const BEHIND_MS = 250;

/** The application's handle to a predictor. It is separate since JavaScript engines read fields slowly on objects with bound methods. */
class Handle<Row, Input> implements Prediction<Row, Input>, RowsPrediction<Row, Input> {
  predictions = 0;
  mispredictions = 0;
  readonly #predictor: Predictor<Row, Input>;

  constructor(predictor: Predictor<Row, Input>) {
    bindMembers(this);
    keepWritable(this);
    this.#predictor = predictor;
  }

  /** A custom tag, which stops Vue's `reactive` from wrapping this object in a proxy. */
  get [Symbol.toStringTag](): string {
    return "Prediction";
  }

  get row(): Row | undefined {
    return this.#predictor.row;
  }

  get state(): Row | undefined {
    return this.row;
  }

  advance(now: number, readControls: (row: Row) => Input | undefined): void {
    this.#predictor.advance(now, readControls);
  }

  stop(): void {
    this.#predictor.stop();
  }
}

export class Predictor<Row, Input> {
  readonly handle: Handle<Row, Input> = new Handle(this);
  #row: Struct | undefined;
  #scope: Scope | undefined;
  /** The predicted rows after the last step. `#motions` has the drawing state of each. */
  #followed = new Bodies();
  #motions: Motion[] = [];
  /** The server's values of the predicted rows, as of the last frame. */
  #known = new Bodies();
  #pending: Pending[] = [];
  readonly #stepMs: number;
  readonly #aheadMax: number;
  #steppedAt: number | undefined;
  #advancedAt = 0;
  #drawnAt: number | undefined;
  #isStopped = false;

  constructor(
    private readonly host: PredictorHost,
    private readonly step: (row: Row, input: Input) => unknown,
    hz: number,
    private readonly tick?: (row: Row) => unknown,
  ) {
    this.#stepMs = 1000 / hz;
    this.#aheadMax = Math.min(Math.max(AHEAD_MS / this.#stepMs, 4), AHEAD_MAX);
  }

  get row(): Row | undefined {
    return this.#row as Row | undefined;
  }

  advance(now: number, readControls: (row: Row) => Input | undefined): void {
    if (!Number.isFinite(now)) throw new TypeError("advance takes the time first, such as performance.now()");
    if (this.#steppedAt !== undefined) this.#steppedAt += (now - this.#advancedAt) * (1 - this.host.pace());
    this.#advancedAt = now;
    this.#steppedAt = Math.max(this.#steppedAt ?? now - this.#stepMs, now - Math.max(BEHIND_MS, 2 * this.#stepMs));
    while (this.#steppedAt + this.#stepMs <= now) {
      this.#steppedAt += this.#stepMs;
      for (const motion of this.#motions) motion.step(undefined);
      if (!this.#row || this.#pending.length >= this.#aheadMax) continue;
      const controls = readControls(this.#row as Row);
      if (controls !== undefined) this.#predict(controls);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.clear();
    this.host.stopped();
  }

  /** Forgets the row and its inputs. */
  clear(): void {
    this.#row = undefined;
    this.#pending = [];
    this.#motions = [];
  }

  /** Drops the pending inputs that were acknowledged. If the match was restored from a save, no frame will ever include them. */
  reset(): void {
    this.#pending = this.#pending.filter(({ isApplied }) => !isApplied);
  }

  /** Resets the prediction to the server's row, and replays the inputs that it does not include yet. */
  reconcile(): void {
    const truth = this.#isStopped ? undefined : this.host.truth();
    if (!truth) {
      this.#row = undefined;
      return;
    }
    const { row, scope, n } = truth;
    const before = scope === this.#scope && this.#row ? this.#read() : undefined;
    const known = this.#known;
    this.#scope = scope;
    this.#row = scope.copy(row, this.#row);
    this.#known = this.#read();
    let shown: Pending | undefined;
    while ((this.#pending[0]?.input.n ?? n + 1) <= n) shown = this.#pending.shift();
    if (shown && before) this.#check(shown.expected, known);
    let bodies = this.#known;
    for (const pending of this.#pending) bodies = pending.expected = this.#apply(pending.input.data);
    this.#follow(bodies, (motion, id, isNew) => motion.correct(isNew ? undefined : before?.get(id)?.values));
  }

  /** Returns the rows to draw, if there is a prediction. */
  draw(now: number): Drawing | undefined {
    if (!this.#row) return undefined;
    const fade = fadeOf(this.#drawnAt, now);
    const ahead = 1 - Math.max(0, Math.min((now - (this.#steppedAt ?? now)) / this.#stepMs, 1));
    this.#drawnAt = now;
    const motions = this.#motions;
    for (const motion of motions) motion.draw(fade, ahead);
    return { parts: (this.#scope as Scope).parts, state: this.#row, motions };
  }

  #predict(controls: Input): void {
    const input = this.host.send(controls, (isApplied) => this.#settled(input, isApplied));
    if (!input || !this.#row) return;
    this.#row = (this.#scope as Scope).thaw(this.#row);
    // The step may make any row a predicted one.
    const before = this.#read("all");
    let spawned: Bodies | undefined;
    // The rows that the input spawns are drawn from where they are before the tick.
    const expected = this.#apply(input.data, () => {
      spawned = this.#read();
    });
    // An input on which the step function throws is not replayed: it has no effect on the server either.
    this.#pending.push({ input, expected, isApplied: false });
    this.#follow(expected, (motion, id) => {
      const from = (before.get(id) ?? spawned?.get(id))?.values;
      const { part, values } = motion.body;
      for (let at = 0; from && at < values.length; at++) (part.leaves[at] as Leaf).isStepped ||= !isSame(from[at], values[at]);
      motion.step(from);
    });
  }

  #settled(input: SeatInput | undefined, isApplied: boolean): void {
    const pending = this.#pending.find((pending) => pending.input === input);
    if (!pending) return;
    if (isApplied) pending.isApplied = true;
    else {
      this.#pending.splice(this.#pending.indexOf(pending), 1);
      this.reconcile();
    }
  }

  #apply(input: unknown, beforeTick?: () => void): Bodies {
    const row = this.#row as Struct;
    const scope = this.#scope as Scope;
    this.step(row as Row, input as Input);
    scope.round(row);
    if (this.tick) {
      beforeTick?.();
      this.tick(row as Row);
      scope.round(row);
    }
    return this.#read();
  }

  /**
   * Compares the `expected` rows with the server's, before inputs are replayed, and counts a misprediction if they differ. A row that the
   * server lacks is wrong only if it is not in `before` either, since otherwise it was just removed.
   */
  #check(expected: Bodies, before: Bodies): void {
    let isWrong = false;
    for (const { id, values } of expected.all) {
      const known = this.#known.get(id);
      isWrong ||= known?.part.leaves.some(({ isStepped }, at) => isStepped && !isSame(values[at], known.values[at])) ?? !before.get(id);
    }
    this.handle.predictions += 1;
    if (isWrong) this.handle.mispredictions += 1;
  }

  /** Assigns each predicted row its `Motion`, and calls `move` with it. A row for which the server reused a key gets a new `Motion`. */
  #follow(bodies: Bodies, move: (motion: Motion, id: string, isNew: boolean) => void): void {
    this.#motions = bodies.all.map((body) => {
      const last = this.#motions[this.#followed.placeOf(body.id)];
      const motion = last && (last.body.entity ?? body.entity) === body.entity ? last : new Motion(body);
      motion.body = body;
      move(motion, body.id, motion !== last);
      return motion;
    });
    this.#followed = bodies;
  }

  #read(which?: "all"): Bodies {
    return (this.#scope as Scope).bodies(this.#row as Struct, which);
  }
}
