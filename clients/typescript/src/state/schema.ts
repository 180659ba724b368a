// Validates a synced-state schema (docs/reference/state-tables.md) and lays its fields out in columns. Also decodes and rounds values.

export type FieldType = "bool" | "int" | "enum" | "fixed" | "angle" | "float" | "double" | "text" | "bytes";
export type KeyType = "none" | "int" | "seat" | "text" | "index";
export type Path = readonly string[];

export interface FieldJson {
  path: Path;
  type: FieldType;
  optional?: boolean;
  smooth?: boolean;
  jump?: number;
  scale?: number;
  bits?: number;
  values?: string[];
}

export interface TableJson {
  parent?: number;
  path?: Path;
  key: KeyType;
  fields?: FieldJson[];
  viewers?: boolean;
  history?: number;
  see?: object;
}

export interface SchemaJson {
  tables: TableJson[];
}

export interface Field {
  readonly path: Path;
  readonly type: FieldType;
  readonly isOptional: boolean;
  readonly isSmooth: boolean;
  readonly jump: number;
  /** The quantization factor: how many steps of the encoded integer make one unit of the value. */
  readonly scale: number;
  /** For an angle, the largest encoded value, used as a bit mask. -1 for other types. */
  readonly mask: number;
  readonly names: readonly string[];
  /** The index of the field's first value column. An optional field's presence flag is in the column before it. */
  readonly column: number;
}

export interface Column {
  readonly index: number;
  readonly kind: "word" | "text" | "bytes";
  /** The bit mask at which a smooth column's value wraps around. -1 unless the column is an angle. */
  readonly mask: number;
}

export interface Table {
  readonly index: number;
  readonly name: string;
  /** Identifies the table across schema versions: tables with the same `id` hold the same rows. */
  readonly id: string;
  readonly parent: Table | undefined;
  readonly path: Path;
  readonly key: KeyType;
  /** Whether the table is a set, whose members are its keys. */
  readonly isSet: boolean;
  readonly fields: readonly Field[];
  readonly children: Table[];
  readonly columns: readonly Column[];
  readonly smooth: readonly Column[];
  readonly others: readonly Column[];
}

export interface Layout {
  readonly json: SchemaJson;
  /** The tables that clients get, parents first. */
  readonly tables: readonly Table[];
  /** The path of the viewers table in the server's state, if it has one. */
  readonly viewers: Path | undefined;
}

export const TURN = 2 * Math.PI;
const TABLES_MAX = 64;
const FIELDS_MAX = 256;
const WORD_MAX = 2 ** 31 - 1;
const FLOAT_MAX = 3.4028234663852886e38;
const TYPES = ["bool", "int", "enum", "fixed", "angle", "float", "double", "text", "bytes"];
const KEYS = ["none", "int", "seat", "text", "index"];
const scratch = new DataView(new ArrayBuffer(8));

/** Validates a schema and lays out its tables. Throws a `TypeError` if it is invalid. */
export function layOut(json: SchemaJson): Layout {
  need(Array.isArray(json?.tables) && json.tables.length > 0 && json.tables.length <= TABLES_MAX, "tables");
  const all: (Table | undefined)[] = [];
  const tables: Table[] = [];
  let viewers: Path | undefined;
  for (const given of json.tables) {
    const isRoot = all.length === 0;
    need(isRoot || (Number.isInteger(given.parent) && (given.parent as number) in all), "parent");
    const parent = isRoot ? undefined : all[given.parent as number];
    if (given.viewers) viewers = given.path;
    const table = !isRoot && (given.viewers || !parent) ? undefined : tableOf(given, tables.length, parent);
    all.push(table);
    if (!table) continue;
    tables.push(table);
    parent?.children.push(table);
  }
  for (const { parent, fields, children } of tables) {
    const parts = [...fields, ...children];
    need(parts.every(({ path }) => path.length > 0) || (parent && parts.length === 1), "empty path");
  }
  return { json, tables, viewers };
}

function tableOf({ path = [], key, fields = [] }: TableJson, index: number, parent: Table | undefined): Table {
  need(isPath(path) && (parent ? KEYS.includes(key) : key === "none") && fields.length <= FIELDS_MAX, "table");
  const [columns, smooth, others]: [Column[], Column[], Column[]] = [[], [], []];
  const add = (to: Column[], kind: Column["kind"] = "word", mask = -1) => {
    const column = { index: columns.length, kind, mask };
    columns.push(column);
    to.push(column);
    return column.index;
  };
  const laidOut = fields.map(({ path, type, optional, smooth: isSmooth, jump, scale, bits = 0, values = [] }): Field => {
    need(isPath(path) && TYPES.includes(type) && Array.isArray(values), "field");
    need(type !== "fixed" || (scale as number) > 0, "scale");
    need(type !== "angle" || (Number.isInteger(bits) && bits >= 2 && bits <= 16), "bits");
    need(!isSmooth || (!optional && ["int", "fixed", "angle", "float"].includes(type)), "smooth field");
    const mask = type === "angle" ? 2 ** bits - 1 : -1;
    if (optional) add(others);
    const column = add(isSmooth ? smooth : others, type === "text" || type === "bytes" ? type : "word", mask);
    if (type === "double") add(others);
    return {
      path,
      type,
      isOptional: !!optional,
      isSmooth: !!isSmooth,
      jump: jump ?? Number.POSITIVE_INFINITY,
      scale: type === "angle" ? 2 ** bits / TURN : type === "fixed" ? (scale as number) : 1,
      mask,
      names: values,
      column,
    };
  });
  const name = [...(parent?.name ? [parent.name] : []), ...path].join(".");
  const isPlain = fields[0]?.path.length === 0;
  const isSet = isPlain && key !== "none" && key !== "index" && fields[0]?.type === "bool" && fields[0].values?.[0] === "set";
  const id = `${parent?.id ?? ""}${JSON.stringify([path, key === "seat" ? "int" : key, isSet ? "set" : isPlain])}`;
  return { index, name, id, parent, path, key, isSet, fields: laidOut, children: [], columns, smooth, others };
}

function isPath(path: Path): boolean {
  return Array.isArray(path) && path.every((name) => typeof name === "string");
}

function need(isTrue: unknown, what: string): void {
  if (!isTrue) throw new TypeError(`the schema of the synced state has an invalid ${what}`);
}

/** Decodes a field's value from a row's columns. */
export function readField(field: Field, words: readonly number[], blobs: readonly unknown[]): unknown {
  const { column } = field;
  if (field.isOptional && !words[column - 1]) return undefined;
  const word = words[column] as number;
  switch (field.type) {
    case "int":
      return word;
    case "fixed":
      return word / field.scale;
    case "angle":
      return (word & field.mask) * (TURN / (field.mask + 1));
    case "bool":
      return word !== 0;
    case "enum":
      return field.names[word] ?? field.names[0];
    case "float":
      scratch.setInt32(0, word);
      return scratch.getFloat32(0);
    case "double":
      scratch.setInt32(0, words[column + 1] as number);
      scratch.setInt32(4, word);
      return scratch.getFloat64(0);
    case "text":
    case "bytes":
      return blobs[column];
  }
}

/** Returns a field's default value. */
export function defaultOf({ type, isOptional, names }: Field): unknown {
  if (isOptional) return undefined;
  if (type === "bytes") return new Uint8Array();
  return type === "bool" ? false : type === "text" ? "" : type === "enum" ? names[0] : 0;
}

/** Rounds a number to the precision with which the node will send it. Other values are returned unchanged. */
export function roundField(field: Field, value: unknown): unknown {
  const { type, scale, mask } = field;
  if (type !== "int" && type !== "fixed" && type !== "angle" && type !== "float") return value;
  if (typeof value !== "number" || !Number.isFinite(value)) return defaultOf(field);
  if (type === "float") return Math.fround(Math.max(-FLOAT_MAX, Math.min(value, FLOAT_MAX)));
  const word = Math.floor(value * scale + 0.5);
  return type === "angle" ? (word & mask) * (TURN / (mask + 1)) : Math.max(~WORD_MAX, Math.min(word, WORD_MAX)) / scale;
}

/** Returns the signed distance between two values of a smooth field. For an angle, it takes the shorter arc. */
export function distance(field: Field, from: number, to: number): number {
  if (field.type !== "angle") return to - from;
  // In words, so that exactly half a turn goes the same way whatever the last bits are.
  const half = (field.mask + 1) / 2;
  const words = ((Math.round((to - from) * field.scale) + half) & field.mask) - half;
  return words / field.scale;
}

/** Returns a smooth field's value plus `by`. An angle wraps around to stay within one turn. */
export function moved(field: Field, value: number, by: number): number {
  const sum = value + by;
  return field.type === "angle" ? sum - Math.floor(sum / TURN) * TURN : sum;
}
