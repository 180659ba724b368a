// The application's objects for a set of entities: structs, maps, sets and lists, changed in place. Pure. A world has one tree for the
// newest state and one for the past that it shows.

import type { Change, Entity } from "./mirror.js";
import { defaultOf, type Field, type Layout, layOut, type Path, type SchemaJson, type Table } from "./schema.js";
import type { Key, Schema } from "./types.js";
import { deletePath, isStruct, readPath, type Struct, writePath } from "./values.js";

/** An entity's place in a tree. */
export interface Slot {
  readonly parent: Slot | undefined;
  readonly key: Key;
  table: Table;
  values: readonly unknown[];
  /** The row as the application sees it: a struct, a plain value or a collection. */
  value: unknown;
}

/** Returns a new row with the defaults of the page's own schema, if that has the table. */
export type Blanks = (table: Table) => Struct;

export function blanksOf(schema: Schema<unknown> | undefined, server: () => Layout | undefined): Blanks {
  if (schema && typeof schema.create !== "function") throw new TypeError("the schema of sync is the state's t.struct, or nothing");
  const own = schema?.toJSON && new Map(layOut(schema.toJSON() as SchemaJson).tables.map((table) => [table.id, table]));
  const defaults = schema?.defaults?.();
  return (table) => {
    if (!own && schema && !table.parent) {
      const [root, viewers] = [schema.create(), server()?.viewers];
      if (viewers) deletePath(root, viewers);
      return isStruct(root) ? root : {};
    }
    const blank = {};
    const { fields = [], children = [] } = own?.get(table.id) ?? {};
    for (const field of fields) if (field.path.length) writePath(blank, field.path, defaultOf(field));
    for (const child of children) if (child.path.length) writePath(blank, child.path, emptyOf(child));
    if (own?.has(table.id)) for (const [path, make] of defaults?.get(table.name) ?? []) writePath(blank, path, make());
    return blank;
  };
}

export class Tree {
  readonly root: Struct = {};
  readonly slots = new Map<Entity, Slot>();

  constructor(private readonly blanks: Blanks) {}

  /** Returns the slot that has changed, also if it is gone. */
  apply({ is, entity, table, values }: Change): Slot | undefined {
    if (is === "add") return this.#add(entity, table, values);
    const slot = this.slots.get(entity);
    if (!slot) return undefined;
    if (is === "change") {
      if (table !== slot.table) this.#reshape(slot, table);
      slot.values = values;
      this.write(slot);
      return slot;
    }
    this.slots.delete(entity);
    // A row that is removed keeps its children, for the handlers.
    if (is === "remove") unmount(slot);
    return slot;
  }

  /** Gives the slot's object its values. */
  write(slot: Slot): void {
    const { fields, isSet } = slot.table;
    for (let at = 0; at < fields.length; at++) place(slot, (fields[at] as Field).path, isSet ? slot.key : slot.values[at]);
  }

  #add(entity: Entity, table: Table, values: readonly unknown[]): Slot | undefined {
    const parent = entity.parent && this.slots.get(entity.parent);
    if (entity.parent && !parent) return undefined;
    const slot: Slot = { parent, key: entity.key, table, values, value: undefined };
    this.slots.set(entity, slot);
    if (isStructRow(table)) mount(slot, parent ? this.blanks(table) : fill(this.root, this.blanks(table)));
    this.write(slot);
    for (const child of table.children) place(slot, child.path, emptyOf(child));
    return slot;
  }

  /** The schema has changed: the object loses what the new one lacks, and gets its new collections. */
  #reshape(slot: Slot, table: Table): void {
    const old = slot.table;
    slot.table = table;
    if (isStructRow(table)) {
      if (!isStructRow(old)) mount(slot, {});
      const paths = [...table.fields, ...table.children].map(({ path }) => path);
      const blank = this.blanks(table);
      for (const { path } of [...old.fields, ...old.children]) {
        const lost = path.findIndex((_, at) => !paths.some((other) => startsWith(other, path.slice(0, at + 1))));
        if (lost < 0) continue;
        const prefix = path.slice(0, lost + 1);
        const value = readPath(blank, prefix);
        if (value === undefined) deletePath(slot.value, prefix);
        else writePath(slot.value, prefix, value);
      }
      fill(slot.value as Struct, blank);
    }
    for (const child of table.children) if (!old.children.some(({ id }) => id === child.id)) place(slot, child.path, emptyOf(child));
  }
}

/** Returns whether a table's rows are objects, and not plain values or collections. */
export function isStructRow({ fields, children }: Table): boolean {
  return (fields[0] ?? children[0])?.path.length !== 0;
}

/** Sets what is at a path of the slot's row. The empty path is the row itself. */
export function place(slot: Slot, path: Path, value: unknown): void {
  if (path.length) writePath(slot.value, path, value);
  else mount(slot, value);
}

/** Puts a value in the place that the slot has in its parent. The slot's own value stays as it is. */
export function show({ parent, table, key }: Slot, value: unknown): void {
  if (!parent) return;
  if (table.key === "none") return place(parent, table.path, value);
  const collection = readPath(parent.value, table.path);
  if (collection instanceof Map) collection.set(key, value);
  else if (collection instanceof Set) collection.add(key);
  else if (Array.isArray(collection) && table.key === "index") collection[key as number] = value;
}

function mount(slot: Slot, value: unknown): void {
  slot.value = value;
  show(slot, value);
}

function unmount(slot: Slot): void {
  const { parent, table, key } = slot;
  if (table.key === "none") return show(slot, undefined);
  const collection = readPath(parent?.value, table.path);
  if (collection instanceof Map || collection instanceof Set) collection.delete(key);
  else if (Array.isArray(collection) && table.key === "index") {
    delete collection[key as number];
    while (collection.length && !(collection.length - 1 in collection)) collection.pop();
  }
}

function emptyOf({ key, isSet }: Table): unknown {
  return key === "none" ? undefined : key === "index" ? [] : isSet ? new Set() : new Map();
}

function startsWith(path: Path, prefix: Path): boolean {
  return prefix.every((name, at) => path[at] === name);
}

/** Gives a struct the fields of `blank` that it lacks. */
function fill(struct: Struct, blank: Struct): Struct {
  for (const name in blank) {
    const [own, value] = [readPath(struct, [name]), blank[name]];
    if (own === undefined) writePath(struct, [name], value);
    else if (isStruct(own) && isStruct(value)) fill(own, value);
  }
  return struct;
}
