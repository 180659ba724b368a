// Defines what a prediction covers: one row, or the player's rows in several tables. Does no I/O. A scope copies and rounds the value that
// the step function gets, and lists the rows in it that are drawn as predicted. A scope is valid for one schema only.

import { put } from "./edits.js";
import type { Entity } from "./mirror.js";
import { defaultOf, type Field, type Path, roundField, type Table } from "./schema.js";
import { isStructRow } from "./tree.js";
import type { Key } from "./types.js";
import { assignStructs, isStruct, readLeaf, readPath, type Struct, snapshot, thaw, writePath } from "./values.js";

/** A field of a row, or of a struct in it. */
export interface Leaf {
  readonly field: Field;
  readonly path: Path;
  /** Whether the prediction's step function has ever changed this field. */
  isStepped: boolean;
}

/** Describes which rows of one table are predicted. For the root table, it selects some of the fields instead. */
export interface Part {
  readonly name: string;
  readonly table: Table;
  readonly leaves: readonly Leaf[];
  /** Returns whether this row of the table is predicted. */
  owns(row: unknown, key: Key): boolean;
}

/** A predicted row. */
export interface Body {
  /** The predicted row's id, which stays the same when the schema changes. */
  readonly id: string;
  readonly part: Part;
  readonly key: Key;
  readonly row: Struct;
  /** The matching row in the server's state. A row spawned by prediction has none until a frame includes it. */
  readonly entity: Entity | undefined;
  /** A snapshot of the row's leaf field values, taken when this object was created. */
  readonly values: readonly unknown[];
}

/** The predicted rows at one moment. The index by id is built lazily, because most instances have a single row or are never searched. */
export class Bodies {
  #places: Map<string, number> | undefined;

  constructor(readonly all: readonly Body[] = []) {}

  /** Returns the index of the row in `all`, or `all.length` if it is absent. */
  placeOf(id: string): number {
    if (this.all[0]?.id === id) return 0;
    this.#places ??= new Map(this.all.map((body, place) => [body.id, place]));
    return this.#places.get(id) ?? this.all.length;
  }

  get(id: string): Body | undefined {
    return this.all[this.placeOf(id)];
  }
}

export interface Scope {
  readonly parts: readonly Part[];
  /** Returns a copy of the server's value that the step function may change. `last` is the previous copy, which may be reused. */
  copy(truth: Struct, last: Struct | undefined): Struct;
  /** Returns a writable version of `copy`: the same object, unless the application has frozen it. */
  thaw(copy: Struct): Struct;
  round(value: Struct): void;
  /** Returns the predicted rows in `value`. With `"all"`, returns every row of the predicted tables. */
  bodies(value: Struct, which?: "all"): Bodies;
}

/** Returns the scope for `predict`, in which the step function gets a single row. */
export function rowScope(table: Table): Scope {
  const part = { name: table.name, table, leaves: leavesOf(table, []), owns: () => true };
  return {
    parts: [part],
    copy: (truth, last) => assignStructs(thaw(last ?? {}), truth, snapshot),
    thaw,
    round: (row) => roundRow(table, row),
    bodies: (row) => new Bodies([bodyOf("", part, undefined, row)]),
  };
}

/** Returns the scope for `predictRows`, in which the step function gets the whole state. Names that the schema lacks are left out. */
export function stateScope(root: Entity, names: readonly string[], seat: number): Scope {
  const parts = names.flatMap((name) => partOf(root.table, name, seat) ?? []);
  return {
    parts,
    copy: copyOnUse,
    thaw: (state) => thaw(state, (copy, name) => !!Object.getOwnPropertyDescriptor(copy, name)?.get && Object.isExtensible(copy)),
    round(state) {
      for (const part of parts) roundPart(part, state);
    },
    bodies(state, which) {
      const bodies: Body[] = [];
      for (const part of parts) {
        for (const [key, row] of rowsOf(part, state)) {
          if (!which && !part.owns(row, key)) continue;
          bodies.push(bodyOf(`${part.name}/${key}`, part, key, row, root.children?.get(part.table.id)?.get(key)));
        }
      }
      return new Bodies(bodies);
    },
  };
}

function bodyOf(id: string, part: Part, key: Key, row: Struct, entity?: Entity): Body {
  const { leaves } = part;
  const values = new Array(leaves.length);
  for (let at = 0; at < leaves.length; at++) values[at] = readLeaf(row, (leaves[at] as Leaf).path);
  return { id, part, key, row, entity, values };
}

/** Resolves a name given to `predictRows` to the rows or fields that it selects. Returns `undefined` if the schema lacks it. */
export function partOf(root: Table, name: string, seat: number): Part | undefined {
  for (const table of root.children) {
    if (table.key === "index" || !isStructRow(table) || !`${name}.`.startsWith(`${table.name}.`)) continue;
    const leaves = leavesOf(table, []);
    if (name === table.name) return { name, table, leaves, owns: (_, key) => table.key !== "seat" || key === seat };
    const owner = leaves.find(({ field, path }) => field.type === "int" && `${table.name}.${path.join(".")}` === name);
    return owner && { name, table, leaves, owns: (row) => readPath(row, owner.path) === seat };
  }
  const leaves = root.fields.filter(({ path }) => `${path.join(".")}.`.startsWith(`${name}.`)).map((field) => leafOf(field, []));
  return leaves.length ? { name, table: root, leaves, owns: () => true } : undefined;
}

/** Returns all rows of a part's table in a state. */
export function rowsOf({ table, leaves }: Part, state: Struct): Map<Key, Struct> {
  if (!table.parent) {
    const fields = {};
    for (const { path } of leaves) writePath(fields, path, readPath(state, path));
    return new Map([[undefined, fields]]);
  }
  const rows = readPath(state, table.path);
  return rows instanceof Map ? rows : new Map(rows ? [[undefined, rows as Struct]] : []);
}

/** Returns a lazy copy of the state. Each root field is copied on first read, so a large table is free unless the step uses it. */
function copyOnUse(state: Struct): Struct {
  const copy: Struct = {};
  for (const name in state) {
    // A frozen or sealed copy keeps its accessors.
    let own: { value: unknown } | undefined;
    const set = (value: unknown) => {
      own = { value };
      Reflect.defineProperty(copy, name, { value, writable: true });
      return value;
    };
    const get = () => (own ? own.value : set(snapshot(state[name])));
    Object.defineProperty(copy, name, { get, set, enumerable: true, configurable: true });
  }
  return copy;
}

function roundPart(part: Part, state: Struct): void {
  const { table, leaves } = part;
  if (!table.parent) {
    for (const { field, path } of leaves) writePath(state, path, roundField(field, readPath(state, path)));
    return;
  }
  const rows = rowsOf(part, state);
  for (const [key, given] of rows) {
    needKey(table, key);
    // A row that the step function has made may be of a class, and may lack fields. The server's will be a plain and whole one.
    let row = given;
    const read = isStruct(row) ? readLeaf : readPath;
    for (const field of table.fields) if (read(row, field.path) === undefined) row = filled(row, field.path, field) as Struct;
    row = roundRow(table, row) as Struct;
    if (table.key === "none") writePath(state, table.path, row);
    else if (row !== given) rows.set(key, row);
  }
}

/** Ensures that `value` has plain structs along the path, and that the field at its end has a value or its default. Returns the result. */
function filled(value: unknown, [name, ...rest]: Path, field: Field): unknown {
  if (name === undefined) return value ?? defaultOf(field);
  const struct = isStruct(value) ? value : { ...(value as Struct) };
  return put(struct, name, filled(readPath(struct, [name]), rest, field));
}

/** Throws a `TypeError` for a key of the wrong type. */
export function needKey(table: Table, key: unknown): void {
  if (table.key === "none" || typeof key === (table.key === "text" ? "string" : "number")) return;
  throw new TypeError(`the keys of "${table.name}" are ${table.key === "text" ? "texts" : "numbers"}, not ${JSON.stringify(key)}`);
}

/** Returns a table's leaf fields, including those with their own visibility rule, which are stored as child tables of at most one row. */
export function leavesOf({ fields, children }: Table, prefix: Path): Leaf[] {
  return [
    ...fields.map((field) => leafOf(field, prefix)),
    ...children.flatMap((child) => (child.key === "none" ? leavesOf(child, [...prefix, ...child.path]) : [])),
  ];
}

function leafOf(field: Field, prefix: Path): Leaf {
  return { field, path: [...prefix, ...field.path], isStepped: false };
}

/** Rounds all numbers in a row, recursively, to the precision that the server sends. An object is changed in place. */
function roundRow(table: Table, row: unknown): unknown {
  const { fields, children } = table;
  if (!isStructRow(table)) return fields[0] ? roundField(fields[0], row) : roundRows(children[0] as Table, row);
  if (!isStruct(row)) return row;
  let struct = row;
  for (const field of fields) {
    const value = readLeaf(struct, field.path);
    const rounded = roundField(field, value);
    if (value === undefined || !Object.is(rounded, value)) struct = writePath(struct, field.path, rounded);
  }
  for (const child of children) struct = writePath(struct, child.path, roundRows(child, readLeaf(struct, child.path)));
  return struct;
}

function roundRows(table: Table, rows: unknown): unknown {
  if (table.key === "none") return rows === undefined ? rows : roundRow(table, rows);
  if (rows instanceof Map) for (const [key, row] of rows) rows.set(key, roundRow(table, row));
  else if (Array.isArray(rows)) for (const [index, row] of rows.entries()) rows = put(rows as unknown[], index, roundRow(table, row));
  return rows;
}
