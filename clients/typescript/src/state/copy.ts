// Decodes synced-state frames and applies them to a match's tables, which it keeps as lists of rows. Does no I/O. It changes rows in
// place, and knows nothing of the application's objects. After it rejects a frame, the copy is unusable.

import { DamagedFrame, type Reader } from "./bits.js";
import type { Column, Layout, Table } from "./schema.js";
import type { Key } from "./types.js";

export const STEP = 0;
export const CATCH_UP = 2;
export const VIEW = 3;
export const SCHEMA = 4;
const ROWS_MAX = 65_536;

export interface Row {
  readonly parent: Row | undefined;
  readonly key: Key;
  /** The row's encoded column values, followed by the last delta of each smooth (interpolated) column. */
  readonly words: number[];
  readonly blobs: unknown[];
  /** The number of the last frame in which the row had a `change`. */
  movedIn: number;
  /** `Mirror` caches the row's entity here. `cachedFrom` is the map that the entity came from. */
  entity: unknown;
  cachedFrom: unknown;
}

/** A table's rows, and those that the last frame removed, changed or added. */
export interface Rows {
  readonly all: Row[];
  removed: Row[];
  changed: Row[];
  added: Row[];
  /** How many bits this table has taken up in all frames so far. */
  bits: number;
}

let decoder: TextDecoder | undefined;

/** Decodes UTF-8 to a string. A leading byte order mark is kept as part of the text. */
export function textOf(bytes: Uint8Array): string {
  decoder ??= new TextDecoder("utf-8", { ignoreBOM: true });
  return decoder.decode(bytes);
}

export class Copy {
  /** The match time of the last frame, in milliseconds. */
  time = 0;
  /** The number of the last input whose effect the rows include. */
  n = 0;
  /** How many frames were applied. The first is always a view (a full snapshot). */
  frames = 0;
  /** Whether the last frame was a view (a full snapshot), which does not list the removed rows. */
  wasView = false;
  readonly tables: readonly Rows[];
  #size = 0;

  constructor(readonly layout: Layout) {
    this.tables = layout.tables.map(() => ({ all: [], removed: [], changed: [], added: [], bits: 0 }));
  }

  /** Applies the body of a frame of kind 0 to 3. Throws `DamagedFrame`. */
  apply(kind: number, reader: Reader): void {
    this.wasView = kind === VIEW;
    if (this.wasView) {
      this.time = this.n = this.#size = 0;
      for (const { all } of this.tables) all.length = 0;
    } else if (!this.frames) throw new DamagedFrame("it comes before the view");
    this.frames += 1;
    this.time += reader.varint();
    this.n += reader.varint();
    for (const table of this.layout.tables) {
      const rows = this.tables[table.index] as Rows;
      const from = reader.at;
      // Setting a list's length costs more than a new list.
      if (rows.removed.length) rows.removed = [];
      if (rows.changed.length) rows.changed = [];
      if (rows.added.length) rows.added = [];
      if (reader.bit()) {
        this.#remove(rows, reader);
        this.#change(table, rows, kind, reader);
        this.#add(table, rows, reader);
      }
      rows.bits += reader.at - from;
    }
    // A later table may give up the rows that an earlier one takes, so the limit holds only now.
    if (this.#size > ROWS_MAX) throw new DamagedFrame("it has too many rows");
    if (reader.left >= 8) throw new DamagedFrame("it goes on after the last table");
  }

  #remove({ all, removed }: Rows, reader: Reader): void {
    let count = reader.count();
    if (!count) return;
    this.#size -= count;
    let [from, to] = [0, 0];
    while (count--) {
      const at = from + reader.count();
      removed.push(rowAt(all, at));
      while (from < at) all[to++] = all[from++] as Row;
      from += 1;
    }
    while (from < all.length) all[to++] = all[from++] as Row;
    all.length = to;
  }

  #change(table: Table, { all, changed }: Rows, kind: number, reader: Reader): void {
    const { columns, smooth, others } = table;
    for (let count = reader.count(), at = -1; count--;) {
      at += reader.count() + 1;
      const row = rowAt(all, at);
      changed.push(row);
      if (kind === CATCH_UP) {
        readWhole(columns, row, reader);
        continue;
      }
      const { words } = row;
      const wasMoving = kind === STEP && row.movedIn === this.frames - 1;
      row.movedIn = this.frames;
      for (let place = 0; place < smooth.length; place++) {
        const { index, mask } = smooth[place] as Column;
        const last = columns.length + place;
        const movement = (reader.number() + (wasMoving ? (words[last] as number) : 0)) | 0;
        words[last] = movement;
        words[index] = ((words[index] as number) + movement) & mask;
      }
      if (!reader.bit()) continue;
      for (let place = 0; place < others.length; place++) {
        if (!reader.bit()) continue;
        const { index, kind } = others[place] as Column;
        if (kind === "word") words[index] = ((words[index] as number) + reader.number()) | 0;
        else row.blobs[index] = readBlob(kind, reader);
      }
    }
  }

  #add(table: Table, { all, added }: Rows, reader: Reader): void {
    let count = reader.count();
    this.#size += count;
    // A row may take no bits, so the end of the frame does not bound their number.
    if (this.#size > 2 * ROWS_MAX) throw new DamagedFrame("it has too many rows");
    if (!table.parent && all.length + count > 1) throw new DamagedFrame("the root has more than one row");
    const parents = table.parent && (this.tables[table.parent.index] as Rows).all;
    while (count--) {
      const parent = parents && rowAt(parents, table.parent?.parent ? reader.count() : 0);
      const key = table.key === "none" ? undefined : table.key === "text" ? textOf(reader.blob()) : reader.number();
      if (table.key === "index" && (key as number) >>> 0 >= ROWS_MAX) throw new DamagedFrame("a list is too long");
      const words = new Array<number>(table.columns.length + table.smooth.length).fill(0);
      const row = { parent, key, words, blobs: [], movedIn: -1, entity: undefined, cachedFrom: undefined };
      readWhole(table.columns, row, reader);
      all.push(row);
      added.push(row);
    }
  }
}

function rowAt(rows: readonly Row[], at: number): Row {
  const row = rows[at];
  if (!row) throw new DamagedFrame("it names a row that is not there");
  return row;
}

function readWhole(columns: readonly Column[], { words, blobs }: Row, reader: Reader): void {
  for (const { index, kind } of columns) {
    if (kind === "word") words[index] = reader.number();
    else blobs[index] = readBlob(kind, reader);
  }
}

function readBlob(kind: Column["kind"], reader: Reader): unknown {
  return kind === "text" ? textOf(reader.blob()) : reader.blob();
}
