// Decodes Rookery's frames for the benchmark's players, from docs/reference/protocol.md alone, so that they need no build of the client.
// It knows only what their games use: keys that are numbers, and no optional fields or doubles. It does not link a row to its parent.

import type { Rows } from "./player.ts";

const STEP = 0;
const CATCH_UP = 2;
const VIEW = 3;
const WIDTHS = [0, 2, 5, 9, 13, 18, 32];

interface Field {
  path: string[];
  type: string;
  smooth?: boolean;
  bits?: number;
  scale?: number;
  values?: string[];
}

interface Stored {
  key: number;
  values: (number | string)[];
  movement: number[];
  /** The number of the last frame that changed this row. */
  changedIn: number;
}

interface Table {
  name: string;
  keyed: boolean;
  isNested: boolean;
  fields: Field[];
  rows: Stored[];
}

export class Reader {
  bytes: Uint8Array;
  bit: number;

  constructor(bytes: Uint8Array, offset: number) {
    this.bytes = bytes;
    this.bit = offset * 8;
  }

  bits(count: number): number {
    if (this.bit + count > this.bytes.length * 8) throw new Error("a frame ends too early");
    let value = 0;
    for (let place = 0; place < count; place++, this.bit++) value |= ((this.bytes[this.bit >> 3] >> (this.bit & 7)) & 1) << place;
    return value;
  }

  varint(): number {
    const byte = this.bits(8);
    return byte < 128 ? byte : byte - 128 + 128 * this.varint();
  }

  count(): number {
    let zeros = 0;
    while (!this.bits(1)) zeros++;
    return (1 << zeros) + this.bits(zeros) - 1;
  }

  number(): number {
    let ones = 0;
    while (ones < 6 && this.bits(1)) ones++;
    const zigzag = this.bits(WIDTHS[ones]);
    return (zigzag >>> 1) ^ -(zigzag & 1);
  }

  text(): string {
    return String(Buffer.from(Array.from({ length: this.count() }, () => this.bits(8))));
  }
}

export class Copy {
  tables: Table[];
  frames = 0;

  constructor(schema: { tables: { parent?: number; path?: string[]; key: string; fields?: Field[] }[] }) {
    this.tables = schema.tables.map(({ parent, path, key, fields = [] }) => ({
      name: path?.[0] ?? "",
      keyed: key !== "none",
      isNested: !!parent,
      fields,
      rows: [],
    }));
  }

  keys(name: string): number[] {
    return this.tables.find((table) => table.name === name)?.rows.map((row) => row.key) ?? [];
  }

  /** Returns a row's fields as their raw wire integers, not converted to game units. */
  row(name: string, key: number): object | undefined {
    const table = this.tables.find((table) => table.name === name);
    const row = table?.rows.find((row) => row.key === key);
    return table && row && Object.fromEntries(table.fields.map((field, column) => [field.path[0], row.values[column]]));
  }

  rows(name: string): Rows {
    const { fields, rows } = this.tables.find((table) => table.name === name) as Table;
    const all: Rows = new Map();
    for (const { key, values } of rows) {
      const row: Record<string, unknown> = {};
      for (let column = 0; column < fields.length; column++)
        row[fields[column].path[0]] = inUnits(fields[column], values[column] as number);
      all.set(key, row);
    }
    return all;
  }

  apply(kind: number, reader: Reader): void {
    this.frames++;
    for (const table of this.tables) {
      if (kind === VIEW) table.rows = [];
      if (!reader.bits(1)) continue;
      for (let left = reader.count(), at = 0; left > 0; left--) {
        at += reader.count();
        table.rows.splice(at, 1);
      }
      for (let left = reader.count(), at = -1; left > 0; left--) {
        at += 1 + reader.count();
        if (kind === CATCH_UP) table.rows[at].values = whole(table, reader);
        else this.change(table, table.rows[at], kind, reader);
      }
      for (let left = reader.count(); left > 0; left--) {
        if (table.isNested) reader.count();
        table.rows.push({ key: table.keyed ? reader.number() : 0, values: whole(table, reader), movement: [], changedIn: -1 });
      }
    }
  }

  change({ fields }: Table, row: Stored, kind: number, reader: Reader): void {
    const moving = kind === STEP && row.changedIn === this.frames - 1;
    row.changedIn = this.frames;
    for (let column = 0; column < fields.length; column++) {
      if (!fields[column].smooth) continue;
      row.movement[column] = ((moving ? row.movement[column] : 0) + reader.number()) | 0;
      row.values[column] = wrap(fields[column], (row.values[column] as number) + row.movement[column]);
    }
    if (!reader.bits(1)) return;
    for (const [column, field] of fields.entries()) {
      if (field.smooth || !reader.bits(1)) continue;
      row.values[column] = field.type === "text" ? reader.text() : wrap(field, (row.values[column] as number) + reader.number());
    }
  }
}

function whole(table: Table, reader: Reader): Stored["values"] {
  return table.fields.map((field) => (field.type === "text" ? reader.text() : wrap(field, reader.number())));
}

/** Converts a field's raw wire integer to game units. A float is left raw, because no benchmark player reads one. */
function inUnits({ type, scale = 1, bits = 0, values = [] }: Field, word: number): unknown {
  if (type === "fixed") return word / scale;
  if (type === "angle") return (word * 2 * Math.PI) / (1 << bits);
  return type === "enum" ? values[word] : word;
}

function wrap({ bits }: Field, value: number): number {
  return bits ? value & ((1 << bits) - 1) : value | 0;
}
