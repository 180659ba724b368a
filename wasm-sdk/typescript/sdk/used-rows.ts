// `State.stepRows`: runs a step function on the state, and rounds the rows that it uses. So its cost follows those rows, and not the state.
// The function finds them as a client has them. Numbers that it leaves alone get their exact values back. Pages import this file too.
// In a match, engine/rows.c does most of it.

import { observed, stepped } from "./losses.ts";
import type { Row } from "./schema.ts";
import { type Held, holdAt, type Plan, releaseAt } from "./stepping.ts";

/** `fields` has the plans of the root's fields that have numbers. */
export function stepRows(fields: ReadonlyMap<string, Plan>, state: Row, change: (state: Row) => unknown): unknown {
  /** The fields of the root that were used: a map's stand-in, or what the field had. */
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

/** The map of a stand-in, or any other value as it is. */
export function unwrapped(value: unknown): unknown {
  return value instanceof UsedRows ? value.all : value;
}

/** A map of the root that notes which of its rows are handed out or set, and what they had. */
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
