// `State.stepRows`: runs a step function on the state, and rounds the rows that it uses. So its cost follows those rows, and not the state.
// The function finds them as a client has them. Numbers that it leaves alone get their exact values back. Pages import this file too.

import type { Row, Type } from "./schema.ts";

type Holder = Row | unknown[] | Map<unknown, unknown>;

/** A number that was rounded for the step function. */
type Inexact = [holder: Holder, key: unknown, exact: number, rounded: unknown];

export function stepRows(fields: ReadonlyMap<string, Type>, state: Row, change: (state: Row) => unknown): unknown {
  const inexact: Inexact[] = [];
  /** The fields of the root that were used, each with its stand-in if it is a map. */
  const used = new Map<string, UsedRows | undefined>();
  const watched = new Proxy(state, {
    get(_, name: string) {
      const type = fields.get(name);
      if (type && !used.has(name)) {
        const [value, { item }] = [state[name], type.parts];
        const rows = item && value instanceof Map ? new UsedRows(item, value, inexact) : undefined;
        if (!rows) hold(type, state, name, inexact);
        used.set(name, rows);
      }
      const rows = used.get(name);
      return rows && rows.all === state[name] ? rows : state[name];
    },
    set(_, name: string, value) {
      if (fields.has(name) && !used.has(name)) used.set(name, undefined);
      state[name] = value instanceof UsedRows ? value.all : value;
      return true;
    },
  });
  const result = change(watched);
  for (const [name, rows] of used) {
    if (rows && rows.all === state[name]) for (const key of rows.used) round(rows.type, rows.all, key);
    else round(fields.get(name) as Type, state, name);
  }
  for (const [holder, key, exact, rounded] of inexact) if (read(holder, key) === rounded) write(holder, key, exact);
  return result;
}

/** A map of the root that notes which of its rows are handed out or set. */
class UsedRows {
  readonly used = new Set<unknown>();

  constructor(
    readonly type: Type,
    readonly all: Map<unknown, unknown>,
    private readonly inexact: Inexact[],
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
    this.used.add(key);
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
    if (this.used.has(key)) return;
    this.used.add(key);
    hold(this.type, this.all, key, this.inexact);
  }

  private useAll(): Map<unknown, unknown> {
    for (const key of this.all.keys()) this.use(key);
    return this.all;
  }
}

/** Rounds the numbers at a place, and notes those that this changes. */
function hold(type: Type, holder: Holder, key: unknown, inexact: Inexact[]): void {
  const value = read(holder, key);
  const { fields, item } = type.parts;
  if (!type.round || value === undefined || value === null) return;
  if (fields) {
    if (typeof value === "object") for (const [name, inner] of fields) if (inner.round) hold(inner, value as Row, name, inexact);
  } else if (item) {
    if (value instanceof Map || Array.isArray(value)) for (const at of value.keys()) hold(item, value, at, inexact);
  } else if (Number.isFinite(value)) {
    const rounded = type.round(value as never);
    if (rounded === value) return;
    inexact.push([holder, key, value as number, rounded]);
    write(holder, key, rounded);
  }
}

function round(type: Type, holder: Holder, key: unknown): void {
  const value = read(holder, key);
  const rounded = type.round?.(value as never) ?? value;
  if (rounded !== value) write(holder, key, rounded);
}

function read(holder: Holder, key: unknown): unknown {
  return holder instanceof Map ? holder.get(key) : (holder as Row)[key as string];
}

function write(holder: Holder, key: unknown, value: unknown): void {
  if (holder instanceof Map) holder.set(key, value);
  else (holder as Row)[key as string] = value;
}
