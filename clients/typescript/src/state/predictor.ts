// One row ahead of the server: each input moves it here at once, and is kept until a frame shows it. Each frame replays the others on the
// server's row. Pure: it is told the time, and its world sends the inputs.

import type { SeatInput } from "../port.js";
import { distance, type Field, moved, type Path, roundField, type Table } from "./schema.js";
import { assignStructs, isSame, isStruct, readPath, type Struct, snapshot, writePath } from "./values.js";

/** A predicted row, from `world.predict`. */
export interface Prediction<Row, Input = unknown> {
  /** The row after all inputs so far, rounded as the server will. It is undefined while the state has no such row. */
  readonly row: Row | undefined;
  /** How often a frame has shown a predicted input. */
  readonly predictions: number;
  /** How often the server's row then differed, in a field that the step function writes. */
  readonly mispredictions: number;
  /** Makes the steps that are due: each reads an input, sends it and applies it. Without an input there is no step. */
  advance(now: number, readControls: (row: Row) => Input | undefined): void;
  /** Ends the prediction. `world.at` shows the row as it does the others again. */
  stop(): void;
}

/** The calls that a predictor makes on its world. */
export interface PredictorHost {
  /** Returns the server's row, and the last input that it shows. */
  truth(): { row: Struct; table: Table; n: number } | undefined;
  /** Sends an input, unless the match is over. `settled` hears whether it was applied. */
  send(input: unknown, settled: (isApplied: boolean) => void): SeatInput | undefined;
  /** Returns how much faster than `hz` the inputs are to be made. */
  pace(): number;
  stopped(): void;
}

/** A field of the row, or of a struct in it. */
interface Leaf {
  readonly field: Field;
  readonly path: Path;
  /** Whether the step function has ever changed it. */
  isStepped: boolean;
  /** The movement of a smooth field in the last step. */
  stride: number;
  /** How far from the prediction a smooth field is still drawn. */
  error: number;
}

interface Pending {
  readonly input: SeatInput;
  /** The leaves after this input. */
  expected: unknown[];
  isApplied: boolean;
}

// Without frames the row stops after a second. The seat has at most 128 inputs under way.
const AHEAD_MS = 1000;
const AHEAD_MAX = 120;
// A page that was busy for longer makes up for only so much.
const BEHIND_MS = 250;
const FADE_MS = 100;

export class Predictor<Row, Input> implements Prediction<Row, Input> {
  predictions = 0;
  mispredictions = 0;
  #row: Struct | undefined;
  #table: Table | undefined;
  #leaves: Leaf[] = [];
  #pending: Pending[] = [];
  readonly #drawn: Struct = {};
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
  ) {
    this.#stepMs = 1000 / hz;
    this.#aheadMax = Math.min(Math.max(AHEAD_MS / this.#stepMs, 4), AHEAD_MAX);
  }

  /** As for a world, Vue's `reactive` makes no proxy of it. */
  get [Symbol.toStringTag](): string {
    return "Prediction";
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
      for (const leaf of this.#leaves) leaf.stride = 0;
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
  }

  /** The match may have gone back to a save, so no frame may ever count the inputs that it had acknowledged. */
  reset(): void {
    this.#pending = this.#pending.filter(({ isApplied }) => !isApplied);
  }

  /** Takes the server's row, and replays the inputs that it does not show. */
  reconcile(): void {
    const truth = this.#isStopped ? undefined : this.host.truth();
    if (!truth) {
      this.#row = undefined;
      return;
    }
    const { row, table, n } = truth;
    const before = table === this.#table && this.#row ? this.#read(this.#row) : undefined;
    if (table !== this.#table) this.#leaves = leavesOf(table, []);
    this.#table = table;
    let shown: Pending | undefined;
    while ((this.#pending[0]?.input.n ?? n + 1) <= n) shown = this.#pending.shift();
    if (shown && before) this.#check(shown.expected, row);
    this.#row = assignStructs(this.#row ?? {}, snapshot(row));
    for (const pending of this.#pending) pending.expected = this.#apply(pending.input.data);
    const after = this.#read(this.#row);
    for (const [at, leaf] of this.#leaves.entries()) {
      const error = before ? wayOf(leaf.field, after[at], before[at]) : undefined;
      if (error === undefined) leaf.error = leaf.stride = 0;
      else leaf.error += error;
    }
  }

  /** Returns the row to draw: between its last two steps, and with what is left of the corrections. It is always the same object. */
  draw(now: number): Struct {
    if (!this.#row) return this.#drawn;
    const fade = Math.exp(Math.min(0, (this.#drawnAt ?? now) - now) / FADE_MS);
    const ahead = 1 - Math.max(0, Math.min((now - (this.#steppedAt ?? now)) / this.#stepMs, 1));
    this.#drawnAt = now;
    assignStructs(this.#drawn, this.#row);
    for (const leaf of this.#leaves) {
      const value = leaf.field.isSmooth && readPath(this.#row, leaf.path);
      if (typeof value !== "number") continue;
      // An error of a hundredth of the field's step is gone.
      leaf.error = Math.abs(leaf.error * fade * leaf.field.scale) < 0.01 && leaf.field.type !== "float" ? 0 : leaf.error * fade;
      writePath(this.#drawn, leaf.path, moved(leaf.field, value, leaf.error - leaf.stride * ahead));
    }
    return this.#drawn;
  }

  #predict(controls: Input): void {
    const input = this.host.send(controls, (isApplied) => this.#settled(input, isApplied));
    if (!input || !this.#row) return;
    const before = this.#read(this.#row);
    const pending: Pending = { input, expected: before, isApplied: false };
    pending.expected = this.#apply(input.data);
    // An input on which the step function throws is not replayed: it has no effect on the server either.
    this.#pending.push(pending);
    for (const [at, leaf] of this.#leaves.entries()) {
      leaf.isStepped ||= !isSame(before[at], pending.expected[at]);
      leaf.stride = wayOf(leaf.field, before[at], pending.expected[at]) ?? 0;
    }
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

  #apply(input: unknown): unknown[] {
    const row = this.#row as Struct;
    this.step(row as Row, input as Input);
    roundRow(this.#table as Table, row);
    return this.#read(row);
  }

  #check(expected: readonly unknown[], row: Struct): void {
    const values = this.#read(row);
    this.predictions += 1;
    if (this.#leaves.some(({ isStepped }, at) => isStepped && !isSame(values[at], expected[at]))) this.mispredictions += 1;
  }

  #read(row: Struct): unknown[] {
    return this.#leaves.map(({ path }) => readPath(row, path));
  }
}

/** A field with a rule of its own is a table with at most one row. */
function leavesOf({ fields, children }: Table, prefix: Path): Leaf[] {
  return [
    ...fields.map((field) => ({ field, path: [...prefix, ...field.path], isStepped: false, stride: 0, error: 0 })),
    ...children.flatMap((child) => (child.key === "none" ? leavesOf(child, [...prefix, ...child.path]) : [])),
  ];
}

/** Returns the movement between two values, if it is one that is blended. */
function wayOf(field: Field, from: unknown, to: unknown): number | undefined {
  if (!field.isSmooth || typeof from !== "number" || typeof to !== "number") return undefined;
  const way = distance(field, from, to);
  return Math.abs(way) <= field.jump ? way : undefined;
}

/** Rounds a row with all that is in it, in place if it is an object. */
function roundRow({ fields, children }: Table, row: unknown): unknown {
  const round = (path: Path, how: (value: unknown) => unknown) => {
    if (!path.length) row = how(row);
    else if (isStruct(row)) writePath(row, path, how(readPath(row, path)));
  };
  for (const field of fields) round(field.path, (value) => roundField(field, value));
  for (const child of children) round(child.path, (rows) => roundRows(child, rows));
  return row;
}

function roundRows(table: Table, rows: unknown): unknown {
  if (table.key === "none") return rows === undefined ? rows : roundRow(table, rows);
  if (rows instanceof Map) for (const [key, row] of rows) rows.set(key, roundRow(table, row));
  else if (Array.isArray(rows)) for (const [index, row] of rows.entries()) rows[index] = roundRow(table, row);
  return rows;
}
