// Builds the objects that the application sees (structs, maps, sets and lists) from entities, and updates them in place. Does no I/O. A
// `World` has one tree for the newest state, and one for the interpolated state that it draws.
//
// The slots are the source of truth, since the application may freeze or modify the objects. A frozen object is replaced by a copy when it
// has to change, and so are its frozen ancestors.

import { drop, dropKey, edit, put, putKey } from "./edits.js";
import type { Change, Entity } from "./mirror.js";
import { defaultOf, type Field, type Layout, layOut, type Path, type SchemaJson, type Table } from "./schema.js";
import type { Key, Schema } from "./types.js";
import { deletePath, isStruct, readPath, type Struct, writePath } from "./values.js";

/** An entity's node in a `Tree`: its position, its field values and the object that the application sees. */
export interface Slot {
  readonly tree?: Tree;
  readonly parent: Slot | undefined;
  readonly key: Key;
  table: Table;
  values: readonly unknown[];
  /** The row as the application sees it: a struct, a plain value or a collection. */
  value: unknown;
  /** Whether a prediction overrides what is drawn for this row. */
  isCovered?: boolean;
}

type Place = Pick<Slot, "parent" | "table" | "key">;

/** Returns a new row with the default values from the application's own schema, if that schema has the table. */
export type Blanks = (table: Table) => Struct;

export function blanksOf(schema: Schema<unknown> | undefined, server: () => Layout | undefined): Blanks {
  if (schema && typeof schema.create !== "function") throw new TypeError("the schema of sync is the state's t.struct, or nothing");
  const own = schema?.toJSON && new Map(layOut(schema.toJSON() as SchemaJson).tables.map((table) => [table.id, table]));
  const defaults = schema?.defaults?.();
  return (table) => {
    if (!own && schema && !table.parent) {
      const [root, viewers] = [schema.create(), server()?.viewers];
      const seen = viewers ? deletePath(root, viewers) : root;
      return isStruct(seen) ? seen : {};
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
  readonly slots = new Map<Entity, Slot>();
  #root: Slot | undefined;
  readonly #tables = new Map<string, Map<Key, Entity>>();

  constructor(
    private readonly blanks: Blanks,
    private readonly of: "live" | "past" = "live",
  ) {}

  get root(): Struct {
    return (this.#root?.value ?? {}) as Struct;
  }

  /** Returns the entity's slot. It is usually cached on the entity, which saves a lookup in `slots`. */
  slotOf(entity: Entity): Slot | undefined {
    const cached = (this.of === "live" ? entity.live : entity.past) as Slot | undefined;
    return cached?.tree === this ? cached : this.slots.get(entity);
  }

  /** Returns the entities of a top-level table by their keys. From the first call on, the tree keeps them current. */
  entitiesOf({ id }: Table): ReadonlyMap<Key, Entity> {
    let entities = this.#tables.get(id);
    if (entities) return entities;
    entities = new Map();
    for (const [entity, { table, key }] of this.slots) if (table.id === id) entities.set(key, entity);
    this.#tables.set(id, entities);
    return entities;
  }

  /**
   * Restores all rows if the application has moved or removed one that these changes depend on, for example by sorting a list. Call it
   * before applying the changes.
   */
  repair(changes: readonly Change[]): void {
    if (this.#isReadyFor(changes)) return;
    for (const slot of this.slots.values()) {
      show(slot, slot.value);
      this.write(slot);
      for (const child of slot.table.children) place(slot, child.path, emptied(child, readPath(slot.value, child.path)));
    }
  }

  /** Applies one change, and returns the affected slot, even if the change removed it. */
  apply({ is, entity, table, values }: Change): Slot | undefined {
    if (is === "add") return this.#add(entity, table, values);
    const slot = this.slotOf(entity);
    if (!slot) return undefined;
    if (is === "change") {
      if (table !== slot.table) this.#reshape(slot, table);
      slot.values = values;
      this.write(slot);
      return slot;
    }
    this.slots.delete(entity);
    this.#tables.get(table.id)?.delete(entity.key);
    entity[this.of] = undefined;
    // A row that is removed keeps its children, for the handlers.
    if (is === "remove") hide(slot);
    return slot;
  }

  /** Writes the slot's field values into the object that the application sees. */
  write(slot: Slot): void {
    const { fields, isSet } = slot.table;
    if (fields[0]?.path.length === 0) return mount(slot, isSet ? slot.key : slot.values[0]);
    const { values } = slot;
    let row = slot.value as Struct;
    for (let at = 0; at < fields.length; at++) {
      const { path } = fields[at] as Field;
      row = path.length === 1 ? put(row, path[0] as string, values[at]) : writePath(row, path, values[at]);
    }
    if (row !== slot.value) mount(slot, row);
  }

  #isReadyFor(changes: readonly Change[]): boolean {
    // Most changes are of the same map as the one before, which is then looked up once.
    let last: Slot | undefined;
    let rows: Map<Key, unknown> | undefined;
    for (const change of changes) {
      const slot = this.slotOf(change.entity);
      if (!slot) {
        if (!this.#hasPlaceFor(change)) return false;
      } else if (slot.parent !== last?.parent || slot.table !== last?.table || rows?.get(slot.key) !== slot.value) {
        if (!isInPlace(slot)) return false;
        const found = slot.table.key !== "index" && readPath(slot.parent?.value, slot.table.path);
        rows = found instanceof Map ? found : undefined;
        last = slot;
      }
    }
    return true;
  }

  #hasPlaceFor({ entity, table }: Change): boolean {
    const parent = entity.parent && this.slotOf(entity.parent);
    if (!parent || parent.table !== table.parent) return true;
    if (table.key !== "none" && !isKindOf(table, readPath(parent.value, table.path))) return false;
    const previous = table.key === "index" && entity.parent?.children?.get(table.id)?.get((entity.key as number) - 1);
    return isInPlace((previous && this.slotOf(previous)) || parent);
  }

  #add(entity: Entity, table: Table, values: readonly unknown[]): Slot | undefined {
    const parent = entity.parent && this.slotOf(entity.parent);
    if (entity.parent && !parent) return undefined;
    const slot: Slot = { tree: this, parent, key: entity.key, table, values, value: undefined, isCovered: false };
    this.slots.set(entity, slot);
    this.#tables.get(table.id)?.set(entity.key, entity);
    entity[this.of] = slot;
    if (isStructRow(table)) mount(slot, parent ? this.blanks(table) : fill(this.root, this.blanks(table)));
    if (!parent) this.#root = slot;
    this.write(slot);
    for (const child of table.children) place(slot, child.path, emptyOf(child));
    return slot;
  }

  /** Adapts a row's object to a changed schema: removes the fields that the new table lacks, and adds its new collections. */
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
        if (value === undefined) mount(slot, deletePath(slot.value, prefix));
        else place(slot, prefix, value);
      }
      mount(slot, fill(slot.value as Struct, blank));
    }
    for (const child of table.children) if (!old.children.some(({ id }) => id === child.id)) place(slot, child.path, emptyOf(child));
  }
}

/** Returns whether a table's rows are objects, and not plain values or collections. */
export function isStructRow({ fields, children }: Table): boolean {
  return (fields[0] ?? children[0])?.path.length !== 0;
}

/** Sets the value at `path` within the slot's row. The empty path replaces the row itself. */
export function place(slot: Slot, path: Path, value: unknown): void {
  if (!path.length) return mount(slot, value);
  const row = path.length === 1 ? put(slot.value as Struct, path[0] as string, value) : writePath(slot.value, path, value);
  if (row !== slot.value) mount(slot, row);
}

/** Stores `value` at the slot's position in its parent's object. The slot's own `value` is not changed. */
export function show({ parent, table, key }: Place, value: unknown): void {
  if (!parent) return;
  if (table.key === "none") return place(parent, table.path, value);
  const rows = readPath(parent.value, table.path);
  if (!isKindOf(table, rows)) return;
  const written = Array.isArray(rows) ? put(rows, key as number, value) : putKey(rows, key, value);
  if (written !== rows) place(parent, table.path, written);
}

/** Removes the value at the slot's position from its parent's object. */
export function hide({ parent, table, key }: Place): void {
  if (!parent) return;
  if (table.key === "none") return place(parent, table.path, undefined);
  const rows = readPath(parent.value, table.path);
  if (!isKindOf(table, rows)) return;
  const written = Array.isArray(rows) ? trimmed(drop(rows, key as number)) : dropKey(rows, key);
  if (written !== rows) place(parent, table.path, written);
}

function mount(slot: Slot, value: unknown): void {
  slot.value = value;
  show(slot, value);
}

function trimmed(list: unknown[]): unknown[] {
  let { length } = list;
  while (length && !(length - 1 in list)) length -= 1;
  return put(list, "length", length);
}

/** Returns whether a row and all its ancestors are still where the tree put them. */
function isInPlace(slot: Slot | undefined): boolean {
  if (!slot?.parent || slot.isCovered) return true;
  const { parent, table, key, value } = slot;
  let found = parent.value;
  for (const name of table.path) found = (found as Struct | undefined)?.[name];
  if (table.key !== "none") {
    if (!isKindOf(table, found)) return false;
    found = found instanceof Map ? found.get(key) : found instanceof Set ? found.has(key) && key : found[key as number];
  }
  return Object.is(found, value) && isInPlace(parent);
}

function isKindOf({ key, isSet }: Table, rows: unknown): rows is Map<unknown, unknown> | Set<unknown> | unknown[] {
  return key === "index" ? Array.isArray(rows) : isSet ? rows instanceof Set : rows instanceof Map;
}

function emptied(table: Table, rows: unknown): unknown {
  if (table.key === "none" || !isKindOf(table, rows)) return emptyOf(table);
  return Array.isArray(rows) ? put(rows, "length", 0) : edit(rows, (own) => own.clear());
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
    if (own === undefined) struct = put(struct, name, value);
    else if (isStruct(own) && isStruct(value)) struct = put(struct, name, fill(own, value));
  }
  return struct;
}
