// Computes the changes in the decoded state (`Copy`), and gives each row a stable identity (`Entity`) that survives a new `Copy`. A row
// stays the same entity as long as its table's path, its parent and its key do, unless one frame removes it from a map and adds it again.
// Does no I/O. It creates no objects for the application: `Tree` does that from the changes.

import type { Copy, Row, Rows } from "./copy.js";
import { type Field, type Layout, readField, type Table } from "./schema.js";
import type { Key } from "./types.js";
import { isSame } from "./values.js";

export interface Entity {
  readonly parent: Entity | undefined;
  readonly key: Key;
  table: Table;
  /** The fields' values. A change replaces the whole array, so that the interpolation buffer (`Past`) can keep the old one. */
  values: readonly unknown[];
  /** The match time of the last change. */
  changedAt: number;
  /** Whether the entity is in the newest state. */
  isThere: boolean;
  /** The child entities, by table id and then by key. */
  children: Map<string, Map<Key, Entity>> | undefined;
  /** The entity's cached slot in the tree of the newest state. `past` is its slot in the tree of the interpolated state. */
  live: unknown;
  past: unknown;
}

export interface Change {
  /** The kind of change. `drop` means that the row is removed together with its parent. */
  readonly is: "add" | "change" | "remove" | "drop";
  readonly entity: Entity;
  readonly table: Table;
  readonly values: readonly unknown[];
  /** The match time of the entity's change before this one. */
  readonly since: number;
}

export class Mirror {
  /** The root entity. `undefined` until the first full view has arrived. */
  root: Entity | undefined;
  layout: Layout | undefined;
  #copy: Copy | undefined;
  #frames = 0;
  #schemaText = "";
  #entities = new Map<Row, Entity>();

  /** Returns whether `copy` has applied a frame that this mirror has not read yet. */
  isBehind(copy: Copy): boolean {
    return copy !== this.#copy || copy.frames !== this.#frames;
  }

  /**
   * Returns the changes since the last call: first the removals, children before parents, then the rest, parents first. If `match` is
   * `another`, all rows count as new even where their keys are the same.
   */
  read(copy: Copy, match: "same" | "another"): Change[] {
    const isStep = copy === this.#copy && copy.frames === this.#frames + 1 && !copy.wasView;
    if (copy !== this.#copy) this.#adopt(copy.layout);
    this.#copy = copy;
    this.#frames = copy.frames;
    // A view has all rows anew, and most are still the same, so removals are decided last.
    const missing = isStep ? this.#forget(copy) : this.#forgetAll();
    if (match === "another" && this.root) this.root.children = undefined;
    const changes: Change[] = [];
    for (const table of (this.layout as Layout).tables) {
      const { all, changed, added } = copy.tables[table.index] as Rows;
      if (isStep) for (const row of changed) this.#update(this.#entityOf(row), table, row, copy.time, changes);
      for (const row of isStep ? added : all) this.#add(table, row, copy.time, changes, isStep);
    }
    return missing.length ? removals(missing).concat(changes) : changes;
  }

  /** Removes all rows but the root's. */
  clear(): Change[] {
    this.#copy = undefined;
    return removals(this.#forgetAll());
  }

  /** Returns the entities of the newest state, parents first. */
  all(): Entity[] {
    const all = this.root ? [this.root] : [];
    for (const { children } of all) for (const siblings of children?.values() ?? []) for (const child of siblings.values()) all.push(child);
    return all;
  }

  /** Switches to a new schema layout. If the schema is unchanged, as after a resume, the existing table objects are kept. */
  #adopt(layout: Layout): void {
    const text = JSON.stringify(layout.json);
    if (text !== this.#schemaText) this.layout = layout;
    this.#schemaText = text;
  }

  #forget(copy: Copy): Entity[] {
    const missing: Entity[] = [];
    for (const { removed } of copy.tables) {
      for (const row of removed) {
        const entity = this.#entities.get(row);
        this.#entities.delete(row);
        if (!entity?.parent) continue;
        entity.isThere = false;
        missing.push(entity);
      }
    }
    return missing;
  }

  #forgetAll(): Entity[] {
    const missing = this.all().slice(1);
    for (const entity of missing) entity.isThere = false;
    this.#entities = new Map();
    return missing;
  }

  #add(table: Table, row: Row, time: number, changes: Change[], isStep: boolean): void {
    const parent = row.parent && this.#entities.get(row.parent);
    if (row.parent && !parent) return;
    const siblings = parent && childrenOf(parent, table);
    let entity = siblings ? siblings.get(row.key) : this.root;
    // Only damaged bytes repeat a key.
    if (parent && entity?.isThere) return;
    if (entity && !(isStep && table.key !== "index" && table.key !== "none")) {
      entity.isThere = true;
      this.#update(entity, table, row, time, changes);
    } else {
      const values = valuesOf(table, row);
      entity = {
        parent,
        key: row.key,
        table,
        values,
        changedAt: time,
        isThere: true,
        children: undefined,
        live: undefined,
        past: undefined,
      };
      if (siblings) siblings.set(row.key, entity);
      else this.root = entity;
      changes.push({ is: "add", entity, table, values, since: time });
    }
    this.#entities.set(row, entity);
    row.entity = entity;
    row.cachedFrom = this.#entities;
  }

  #entityOf(row: Row): Entity | undefined {
    return row.cachedFrom === this.#entities ? (row.entity as Entity) : this.#entities.get(row);
  }

  #update(entity: Entity | undefined, table: Table, row: Row, time: number, changes: Change[]): void {
    if (!entity) return;
    const values = valuesOf(table, row);
    if (table === entity.table && areSame(values, entity.values)) return;
    changes.push({ is: "change", entity, table, values, since: entity.changedAt });
    entity.table = table;
    entity.values = values;
    entity.changedAt = time;
  }
}

function valuesOf({ fields }: Table, { words, blobs }: Row): unknown[] {
  const values = new Array(fields.length);
  for (let at = 0; at < fields.length; at++) values[at] = readField(fields[at] as Field, words, blobs);
  return values;
}

function areSame(values: readonly unknown[], others: readonly unknown[]): boolean {
  for (let at = 0; at < values.length; at++) if (!isSame(values[at], others[at])) return false;
  return true;
}

function childrenOf(parent: Entity, { id }: Table): Map<Key, Entity> {
  parent.children ??= new Map();
  const children = parent.children.get(id) ?? new Map();
  parent.children.set(id, children);
  return children;
}

function removals(missing: Entity[]): Change[] {
  const gone = missing.filter(({ isThere }) => !isThere);
  return gone.sort((one, other) => other.table.index - one.table.index).map(remove);
}

function remove(entity: Entity): Change {
  const { parent, table, key, values, changedAt } = entity;
  const siblings = parent?.children?.get(table.id);
  if (siblings?.get(key) === entity) siblings.delete(key);
  return { is: parent?.isThere ? "remove" : "drop", entity, table, values, since: changedAt };
}
