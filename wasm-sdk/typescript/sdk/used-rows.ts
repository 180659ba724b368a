// Implements `State.stepRows`, which runs a step function on the state and rounds only the rows that it uses. So the cost depends on those
// rows, and not on the size of the state. The function sees the rows rounded as a client has them. Numbers that it does not change get
// their exact values back. Pages import this file too. In a match, engine/rows.c does most of the work.

import { observed, stepped } from "./losses.ts";
import type { Row } from "./schema.ts";
import { type Held, holdAt, type Plan, releaseAt } from "./stepping.ts";

/** Runs `change` on a proxy of `state` that rounds rows as they are used. `fields` has the plans for root fields that contain numbers. */
export function stepRows(fields: ReadonlyMap<string, Plan>, state: Row, change: (state: Row) => unknown): unknown {
  /** The root's fields that the step has used. A map has its `UsedRows` wrapper, and any other field its values from before the step. */
  const used = new Map<string, UsedRows | Held>();
  const watched = new Proxy(state, {
    get(_, name: string) {
      const plan = fields.get(name);
      if (plan && !used.has(name)) {
        const value = state[name];
        used.set(name, !plan.round && !plan.names && isMap(value) ? new UsedRows(plan.plans[0], value) : holdAt(plan, state, name));
      }
      const rows = used.get(name);
      return rows instanceof UsedRows && rows.all === state[name] ? rows : state[name];
    },
    set(_, name: string, value) {
      if (fields.has(name) && !used.has(name)) used.set(name, undefined);
      state[name] = unwrapped(value);
      return true;
    },
  });
  stepped.steps += 1;
  stepped.row = state;
  const result = stepped.suspect === state ? observed(watched, undefined, change as (state: unknown) => unknown) : change(watched);
  for (const [name, had] of used) {
    const plan = fields.get(name) as Plan;
    if (!(had instanceof UsedRows)) releaseAt(plan, state, name, had);
    else if (had.all === state[name]) for (const [key, held] of had.used) releaseAt(had.plan, had.all, key, held);
    else for (const key of keysOf(state[name])) releaseAt(had.plan, state[name] as Row, key, had.used.get(key));
  }
  stepped.row = undefined;
  return result;
}

export function isMap(value: unknown): value is Map<unknown, unknown> {
  return value instanceof Map;
}

export function keysOf(value: unknown): unknown[] {
  return isMap(value) ? [...value.keys()] : [];
}

/** Returns the Map inside a `UsedRows` wrapper, or any other value unchanged. */
export function unwrapped(value: unknown): unknown {
  return value instanceof UsedRows ? value.all : value;
}

/** Wraps a top-level map of the state during a step. It tracks which rows are read or set, and their values from before the step. */
export class UsedRows {
  readonly used = new Map<unknown, Held>();

  constructor(
    readonly plan: Plan,
    readonly all: Map<unknown, unknown>,
  ) {}

  get size(): number {
    return this.all.size;
  }

  has(key: unknown): boolean {
    return this.all.has(key);
  }

  keys(): Iterable<unknown> {
    return this.all.keys();
  }

  delete(key: unknown): boolean {
    return this.all.delete(key);
  }

  clear(): void {
    this.all.clear();
  }

  get(key: unknown): unknown {
    this.use(key);
    return this.all.get(key);
  }

  set(key: unknown, row: unknown): this {
    if (!this.used.has(key)) this.used.set(key, undefined);
    this.all.set(key, row);
    return this;
  }

  values(): Iterable<unknown> {
    return this.useAll().values();
  }

  entries(): Iterable<[unknown, unknown]> {
    return this.useAll().entries();
  }

  [Symbol.iterator](): Iterator<[unknown, unknown]> {
    return this.useAll().entries();
  }

  forEach(visit: (row: unknown, key: unknown, rows: this) => void, self?: unknown): void {
    for (const [key, row] of this) visit.call(self, row, key, this);
  }

  private use(key: unknown): void {
    if (!this.used.has(key)) this.used.set(key, holdAt(this.plan, this.all, key));
  }

  private useAll(): Map<unknown, unknown> {
    for (const key of this.all.keys()) this.use(key);
    return this.all;
  }
}
