// Syncs one match's field `state` to the node, decides when to do so, and provides the context methods that need a schema.

import { engine, type Host } from "./host.ts";
import { forgetLosses } from "./losses.ts";
import type { Context } from "./rookery.d.ts";
import type { Row } from "./schema.ts";
import type { Tables } from "./tables.ts";
import { report } from "./trouble.ts";
import { explain, type Fault, insteadOfNumber, planOf, touch } from "./walk.ts";

/** A top-level map of the state that has `history()`, and so can be read with `ctx.asSeen`. */
interface Remembered {
  table: number;
  path: string[];
  hasTextKeys: boolean;
  /** The paths of the smooth fields within the map's rows. */
  smooth: string[][];
}

export class Synced {
  /** Whether the state is to be synced at the end of the current call. */
  isDue = false;
  private isSkipped = false;
  /** Set from the match's `load` until its first sync. */
  private isLoading = false;
  /** The match's object. Undefined until the match has started or loaded. engine/seen.c reads this field. */
  private game: { state?: unknown } | undefined;
  /** The value that the match's field `state` had at the last sync. */
  private state: unknown;
  private readonly plan: Uint32Array;
  private readonly remembered = new Map<string, Remembered>();

  constructor(
    readonly tables: Tables,
    private readonly host: Host,
    private readonly isTicking: boolean,
  ) {
    this.plan = planOf(tables);
    tables.tables.forEach(({ history, path = [], key, fields }, table) => {
      const smooth = fields.filter((field) => field.smooth).map((field) => field.path);
      if (history) this.remembered.set(tables.names[table], { table, path, hasTextKeys: key === "text", smooth });
    });
  }

  /** Gives a context its methods for synced state. */
  equip(ctx: Context): void {
    const { finish } = ctx;
    ctx.finish = (result) => {
      finish(result);
      this.isDue = true;
    };
    ctx.sync = () => {
      this.isDue = true;
    };
    ctx.touch = (name) => this.touch(name);
    ctx.asSeen = (name, key) => this.asSeen(name, key);
    if (this.host === engine.host) ctx.asSeen = engine.seeing(this, this.plainMaps(), ctx.asSeen);
  }

  /** Returns the maps for which the engine can run `ctx.asSeen` natively, each with its table index and smooth fields' interned names. */
  private plainMaps(): Record<string, Uint32Array> {
    const plans: Record<string, Uint32Array> = {};
    for (const [name, { table, path, hasTextKeys, smooth }] of this.remembered) {
      if (hasTextKeys || [path, ...smooth].some((steps) => steps.length !== 1)) continue;
      plans[name] = Uint32Array.of(table, ...smooth.map(([field]) => engine.atom(field)));
    }
    return plans;
  }

  /** Begins syncing the state of `game`. Called when the match has started or loaded. */
  begin(game: object, isLoading: boolean): void {
    this.game = game;
    this.isLoading = isLoading;
    forgetLosses();
    this.isDue = true;
  }

  /** Skips the sync at the end of the current call, which runs none of the author's code. */
  skip(): void {
    this.isSkipped = this.isDue;
  }

  /** Syncs the state if that is due, and reports invalid values. Called at the end of each call except `save`, after its promise jobs. */
  settled(): void {
    if (!this.isDue) return;
    if (this.isSkipped) {
      this.isSkipped = false;
      return;
    }
    this.isDue = !this.isTicking;
    const state = this.game?.state;
    if (state !== this.state) for (let table = 0; table < this.tables.tables.length; table++) touch(this.plan, table);
    this.state = state;
    // A tick that failed for a number would fail again and again, so a player could end the match with one.
    const isStrict = !this.isTicking && !this.isLoading;
    const faults = engine.walk(this.plan, state, this.host.put, isStrict);
    if (faults) this.tell(faults as Fault[], isStrict);
    if (this.isLoading) this.isLoading = false;
  }

  /** Reports invalid values. With `isStrict` it throws for a number that its field cannot hold. */
  private tell(faults: Fault[], isStrict: boolean): void {
    // All fields of a struct that is missing have the same fault.
    const lines = new Set<string>();
    for (const fault of faults) {
      const [line, instead] = [explain(this.tables, fault), insteadOfNumber(fault)];
      if (instead && isStrict) throw new RangeError(`${line} (upgrade step "values")`);
      lines.add(instead ? `${line}: ${instead}` : line);
    }
    if (this.state === undefined) lines.add("a match with `static schema = State` needs the field `state = State.create()`");
    for (const line of lines) report(this.host, "value_lost", fieldOf(line), line);
  }

  private touch(name: string): void {
    const { tables, names } = this.tables;
    let isKnown = false;
    for (let table = 1; table < tables.length; table++) {
      if (names[table] !== name && !names[table].startsWith(`${name}.`)) continue;
      isKnown = true;
      for (let at: number | undefined = table; at; at = tables[at].parent) touch(this.plan, at);
    }
    if (isKnown) return;
    const manual = names.filter((_, table) => this.tables.types[table].parts.isManual);
    throw new TypeError(`touch takes the name of a manual() part of the state (${manual.join(", ") || "there is none"}), not ${name}`);
  }

  private asSeen(name: string, key: string | number): unknown {
    const map = this.remembered.get(name);
    if (!map) {
      const known = [...this.remembered.keys()].join(", ") || "there is none";
      throw new TypeError(`asSeen takes the name of a map with history() (${known}), not ${name}`);
    }
    const { table, path, hasTextKeys, smooth } = map;
    let rows = this.game?.state;
    for (let at = 0; at < path.length; at++) rows = (rows as Row | undefined)?.[path[at]];
    const row = rows instanceof Map ? rows.get(key) : undefined;
    if (row === undefined || engine.isNew(rows, key)) return undefined;
    const values = this.host.past(table, hasTextKeys ? String(key).toWellFormed() : Number(key), this.host.seenAt());
    if (values.length === 0) return undefined;
    if (smooth[0].length === 0) return values[0];
    const copy = { ...row };
    for (let at = 0; at < smooth.length; at++) {
      const steps = smooth[at];
      let holder = copy;
      for (let depth = 0; depth < steps.length - 1; depth++) holder = holder[steps[depth]] = { ...holder[steps[depth]] };
      holder[steps[steps.length - 1]] = values[at];
    }
    return copy;
  }
}

/** Extracts the state path at the start of a warning, with the keys in its brackets removed. */
function fieldOf(line: string): string {
  return /^state\S*/.exec(line.replace(/\[("(\\.|[^"\\])*"|[^\]]*)\]/g, "[]"))?.[0] ?? "state";
}
