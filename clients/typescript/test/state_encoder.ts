// Writes frames of synced state for plain objects, as docs/reference/protocol.md says. It shares no code with the decoder.

import type { FieldJson, SchemaJson, TableJson } from "../src/state.js";

type Cell = number | Uint8Array;
export type Kind = "step" | "rest" | "catch-up" | "view";

interface Row {
  /** The row's id: the path of keys from the root. */
  id: string;
  parent: string;
  key: unknown;
  cells: Cell[];
  movements: number[];
}

export class Bits {
  readonly #bits: number[] = [];

  bits(value: number, width: number): this {
    for (let at = 0; at < width; at++) this.#bits.push((value >>> at) & 1);
    return this;
  }

  varint(value: number): this {
    for (; value >= 128; value = Math.floor(value / 128)) this.bits((value % 128) + 128, 8);
    return this.bits(value, 8);
  }

  count(value: number): this {
    const zeros = 31 - Math.clz32(value + 1);
    return this.bits(0, zeros)
      .bits(1, 1)
      .bits(value + 1, zeros);
  }

  cell(value: Cell): this {
    if (typeof value !== "number") return value.reduce((bits, byte) => bits.bits(byte, 8), this.count(value.length));
    const zigzag = ((value << 1) ^ (value >> 31)) >>> 0;
    const widths = [0, 2, 5, 9, 13, 18, 32];
    const ones = widths.findIndex((width) => zigzag < 2 ** width);
    return this.bits(2 ** ones - 1, Math.min(ones + 1, 6)).bits(zigzag, widths[ones] as number);
  }

  get bytes(): Uint8Array {
    const bytes = new Uint8Array(Math.ceil(this.#bits.length / 8));
    for (const [at, bit] of this.#bits.entries()) bytes[at >> 3] = (bytes[at >> 3] as number) | (bit << (at & 7));
    return bytes;
  }
}

const utf8 = (text: string) => new TextEncoder().encode(text);
// biome-ignore lint/suspicious/noExplicitAny: any state.
const at = (value: any, path: readonly string[] = []) => path.reduce((value, name) => value?.[name], value);

function cellsOf({ type, optional, scale = 1, bits = 0, values = [] }: FieldJson, value: unknown): Cell[] {
  const number = (value ?? 0) as number;
  const cells = {
    bool: () => [Number(number)],
    int: () => [Math.floor(number + 0.5)],
    fixed: () => [Math.floor(number * scale + 0.5)],
    angle: () => [Math.floor(number * (2 ** bits / (2 * Math.PI)) + 0.5) & (2 ** bits - 1)],
    enum: () => [Math.max(0, values.indexOf(value as string))],
    float: () => [...new Int32Array(Float32Array.of(number).buffer)],
    double: () => [...new Int32Array(Float64Array.of(number).buffer)],
    text: () => [utf8((value ?? "") as string)],
    bytes: () => [Uint8Array.from((value ?? []) as Uint8Array)],
  }[type]();
  return optional ? [Number(value !== undefined), ...cells] : cells;
}

/** Encodes the frames of synced state for one client's channel. */
export class Encoder {
  #lists: Row[][] = [];
  #time = 0;
  #n = 0;

  constructor(
    readonly schema: SchemaJson,
    readonly channel = 0,
  ) {}

  schemaFrame(match: string): Uint8Array {
    return Uint8Array.of(...this.#head(4).bytes, ...utf8(match + JSON.stringify(this.schema)));
  }

  /** Encodes a frame of `state`. The rows with the ids in `renewed`, and their children, are removed and added again. */
  frame(kind: Kind, state: unknown, time: number, n = 0, renewed: string[] = []): Uint8Array {
    if (kind === "view") [this.#lists, this.#time, this.#n] = [[], 0, 0];
    const bits = this.#head(["step", "rest", "catch-up", "view"].indexOf(kind));
    bits.varint(time - this.#time).varint(n - this.#n);
    [this.#time, this.#n] = [time, n];
    const values: Map<string, unknown>[] = [];
    for (const [index, table] of this.schema.tables.entries()) {
      if (table.viewers || (index && !values[table.parent as number])) continue;
      const rows = new Map<string, Row>();
      values[index] = new Map();
      for (const [parent, above] of index ? (values[table.parent as number] ?? []) : [["", state]]) {
        const all = at(above, table.path);
        for (const [key, value] of table.key === "none" ? (all === undefined ? [] : [["", all]]) : (all?.entries() ?? [])) {
          const id = index ? `${parent}/${key}` : "";
          const cells = (table.fields ?? []).flatMap((field) => cellsOf(field, at(value, field.path)));
          values[index].set(id, value);
          rows.set(id, { id, parent: parent as string, key, cells, movements: [] });
        }
      }
      this.#table(bits, kind, index, table, rows, renewed);
    }
    return bits.bytes;
  }

  #head(kind: number): Bits {
    return new Bits().bits(0xc1, 8).varint(this.channel * 8 + kind);
  }

  #table(bits: Bits, kind: Kind, index: number, table: TableJson, rows: Map<string, Row>, renewed: string[]): void {
    const old = this.#lists[index] ?? [];
    const stays = ({ id }: Row) => rows.has(id) && !renewed.some((other) => `${id}/`.startsWith(`${other}/`));
    const kept = old.filter(stays);
    const isChanged = (row: Row) => JSON.stringify(row.cells) !== JSON.stringify(rows.get(row.id)?.cells);
    const keptIds = new Set(kept.map(({ id }) => id));
    const added = [...rows.values()].filter(({ id }) => !keptIds.has(id));
    this.#lists[index] = [...kept.map(({ id }) => rows.get(id) as Row), ...added];
    if (kept.length === old.length && !added.length && !kept.some(isChanged)) return void bits.bits(0, 1);
    const list = (all: Row[], isNamed: (row: Row) => boolean, write: (row: Row) => void) => {
      const places = all.flatMap((row, place) => (isNamed(row) ? [place] : []));
      bits.count(places.length);
      for (const [nth, place] of places.entries()) {
        bits.count(place - (places[nth - 1] ?? -1) - 1);
        write(all[place] as Row);
      }
    };
    const whole = ({ cells }: Row) => void cells.map((cell) => bits.cell(cell));
    bits.bits(1, 1);
    list(
      old,
      (row) => !stays(row),
      () => {},
    );
    list(kept, isChanged, (row) => {
      const next = rows.get(row.id) as Row;
      if (kind === "catch-up") whole(next);
      else change(bits, table, kind === "step" ? row : { ...row, movements: [] }, next);
    });
    bits.count(added.length);
    for (const row of added) {
      if (table.parent) bits.count(this.#lists[table.parent]?.findIndex(({ id }) => id === row.parent) as number);
      if (table.key !== "none") bits.cell(table.key === "text" ? utf8(row.key as string) : (row.key as number));
      whole(row);
    }
  }
}

function change(bits: Bits, { fields = [] }: TableJson, before: Row, row: Row): void {
  const columns = fields.flatMap((field) => cellsOf(field, undefined).map(() => field));
  const others: (Cell | undefined)[] = [];
  for (const [index, field] of columns.entries()) {
    const [from, to] = [before.cells[index] as number, row.cells[index] as number];
    if (!field.smooth) {
      others.push(String(from) === String(to) ? undefined : typeof to === "number" ? (to - from) | 0 : to);
      continue;
    }
    const spare = 32 - (field.bits ?? 32);
    row.movements[index] = to - from;
    bits.cell(((to - from - (before.movements[index] ?? 0)) << spare) >> spare);
  }
  const hasOthers = others.some((cell) => cell !== undefined);
  bits.bits(Number(hasOthers), 1);
  for (const cell of hasOthers ? others : []) cell === undefined ? bits.bits(0, 1) : bits.bits(1, 1).cell(cell);
}
