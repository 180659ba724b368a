// Stands in for the node's copy of a match's synced state in tests: it decodes the rows that the match syncs, and keeps their history.
// sight.ts decides who sees them.

import { engine } from "./host.ts";
import type { Field, Table } from "./tables.ts";

export interface Copied {
  /** The row's unique id: a path of its ancestors' keys and its own. */
  id: string;
  parent: string;
  key: string | number;
  /** The value of each of the row's fields, as a client would decode it. */
  values: unknown[];
  /** Whether the row was deleted and set again since the previous sync. */
  isRenewed?: boolean;
}

/** A table after a sync that may have changed it. */
interface Change {
  atMs: number;
  bytes?: Uint8Array;
  /** Returns the table's rows by id. They are decoded lazily, since tests never look at most syncs. */
  rows: () => Map<string, Copied>;
}

/** The id of the root's row. */
export const ROOT = "/0";

const TURN = 2 * Math.PI;

export class Replica {
  /** For each table, its versions as far back as its `history` reaches. */
  readonly #changes: Change[][];
  readonly #staged = new Map<number, Uint8Array>();
  /** The indices of the tables that the last sync has written. */
  #synced = new Set<number>();
  readonly historyMs: number;

  constructor(
    readonly tables: Table[],
    private readonly tickMs: number,
  ) {
    this.#changes = tables.map(() => []);
    this.historyMs = Math.max(...tables.map(({ history = 0 }) => history));
  }

  put(table: number, bytes: Uint8Array): void {
    this.#staged.set(table, bytes);
  }

  /** Applies the tables that a call has synced, at the end of that call. Returns false if the call did not sync. */
  commit(atMs: number): boolean {
    if (this.#staged.size === 0) return false;
    this.tables.forEach((table, index) => {
      const { parent, history = 0 } = table;
      const [bytes, changes] = [this.#staged.get(index), this.#changes[index]];
      const parents = parent ? this.#changes[parent].at(-1)?.rows : undefined;
      if (bytes && (parents || history || bytes.toBase64() !== changes.at(-1)?.bytes?.toBase64())) {
        changes.push({ atMs, bytes, rows: once(() => read(table, bytes, parents ? [...parents().keys()] : [index ? ROOT : ""])) });
      } else if (parents) {
        const kept = new Map([...this.rows(index)].filter(([, row]) => parents().has(row.parent)));
        changes.push({ atMs, rows: () => kept });
      }
      // A blend may begin one and a half ticks before the oldest time that is shown.
      const keptMs = history && history + 1.5 * this.tickMs;
      while (changes.length > 1 && changes[1].atMs + keptMs <= atMs) changes.shift();
    });
    this.#synced = new Set(this.#staged.keys());
    this.#staged.clear();
    return true;
  }

  rows(table: number): Map<string, Copied> {
    return this.#changes[table].at(-1)?.rows() ?? new Map();
  }

  /** Whether the last sync has replaced another row of the same key with this row. */
  hasRenewed(table: number, row: Copied): boolean {
    return !!row.isRenewed && this.#synced.has(table);
  }

  /** Returns a row's smooth fields at the time `atMs`, interpolated as docs/reference/protocol.md specifies. */
  past(table: number, key: string | number, atMs: number): number[] {
    const changes = this.#changes[table];
    const shownMs = Math.max(atMs, (changes.at(-1)?.atMs ?? 0) - (this.tables[table].history ?? 0));
    const shown = Math.max(
      changes.findLastIndex((change) => change.atMs <= shownMs),
      0,
    );
    const rows = changes.map((change) => change.rows().get(idOf(ROOT, key)));
    const isNew = (row: Copied | undefined, at: number) => row && (row.isRenewed || !rows[at - 1]);
    const isChanged = (row: Copied | undefined, at: number) => isNew(row, at) || (row && !isSame(row.values, rows[at - 1]?.values));
    const from = rows[shown]?.values as number[] | undefined;
    if (!from || rows.findLastIndex(isNew) > shown) return [];
    const next = rows.findIndex((row, at) => at > shown && isChanged(row, at));
    const [to, endMs] = [rows[next]?.values as number[] | undefined, changes[next]?.atMs];
    const gapMs = endMs - changes[rows.findLastIndex((row, at) => at <= shown && isChanged(row, at))].atMs;
    const share = to ? Math.max(1 - (endMs - shownMs) / (gapMs > 1.5 * this.tickMs ? this.tickMs : gapMs), 0) : 0;
    return this.tables[table].fields.flatMap((field, at) => (field.smooth ? [blend(field, from[at], (to ?? from)[at], share)] : []));
  }
}

export function idOf(parent: string, key: string | number): string {
  return `${parent}/${typeof key === "string" ? JSON.stringify(key) : key}`;
}

function isSame(values: unknown[], others: unknown[] = []): boolean {
  const comparable = (value: unknown) => (value instanceof Uint8Array ? value.toBase64() : value);
  return values.every((value, at) => Object.is(comparable(value), comparable(others[at])));
}

function blend({ type, jump = Infinity }: Field, from: number, to: number, share: number): number {
  const change = type === "angle" ? ((to - from + 1.5 * TURN) % TURN) - TURN / 2 : to - from;
  const value = Math.abs(change) > jump ? from : from + change * share;
  return type === "angle" ? (value + TURN) % TURN : value;
}

function read({ parent: parentTable, key: keyType, fields }: Table, bytes: Uint8Array, parents: string[]): Map<string, Copied> {
  const view = new DataView(bytes.buffer);
  let at = 0;
  const skip = (length: number): number => {
    at += length;
    return at - length;
  };
  const word = (): number => view.getInt32(skip(4), true);
  const blob = (): Uint8Array => bytes.slice(skip(word()), at);
  const column = ({ type, scale = 1, bits = 0, values = [] }: Field): unknown => {
    if (type === "int" || type === "fixed") return word() / scale;
    if (type === "angle") return word() * (TURN / 2 ** bits);
    if (type === "bool") return word() === 1;
    if (type === "enum") return values[word()];
    if (type === "float") return view.getFloat32(skip(4), true);
    if (type === "double") return view.getFloat64(skip(8), true);
    return type === "text" ? engine.decode(blob()) : blob();
  };
  const place = (): [parent: string, key: string | number] => [
    parents[parentTable ? word() : 0],
    keyType === "none" ? 0 : keyType === "text" ? engine.decode(blob()) : word(),
  ];
  const rows = new Map<string, Copied>();
  for (let count = word(); count > 0; count--) {
    const [parent, key] = place();
    const values = fields.map((field) => {
      const isThere = !field.optional || word() === 1;
      const value = column(field);
      return isThere ? value : undefined;
    });
    // A row that repeats a key keeps its position, under an id that nobody sees.
    const id = idOf(parent, key);
    if (rows.has(id)) rows.set(`${count}`, { id: `${count}`, parent: "none", key, values });
    else rows.set(id, { id, parent, key, values });
  }
  for (let count = at < bytes.length ? word() : 0; count > 0; count--) (rows.get(idOf(...place())) as Copied).isRenewed = true;
  return rows;
}

function once<V>(make: () => V): () => V {
  let [maker, value]: [(() => V) | undefined, V | undefined] = [make, undefined];
  return () => {
    if (maker) [value, maker] = [maker(), undefined];
    return value as V;
  };
}
