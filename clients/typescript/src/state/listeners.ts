// Runs the handlers registered with `world.on`. It first applies all of a frame's changes to the live state, and calls the handlers
// afterwards, so every handler sees the whole frame.

import { listChanges } from "./lists.js";
import type { Change, Entity } from "./mirror.js";
import type { Path, Table } from "./schema.js";
import type { Slot, Tree } from "./tree.js";
import type { Key, TableHandlers } from "./types.js";
import { copyStructs, isCollection, isSame, isStruct, readPath } from "./values.js";

interface Listener {
  readonly name: string;
  readonly path: Path;
  readonly handlers: TableHandlers<unknown>;
  /** Whether the handlers track a list's items as they move, or fixed indexes. */
  readonly by: "item" | "index";
  /** Whether the handlers listen only to the row of the player's own seat. */
  readonly isOwn: boolean;
}

/** Calls an application callback. An exception is rethrown asynchronously as an uncaught error, so it interrupts nothing else. */
export function guarded(call: () => void): void {
  try {
    call();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}

export class Listeners {
  readonly #all = new Set<Listener>();

  constructor(private readonly tree: Tree) {}

  /** Registers handlers, and calls their `add` for the existing rows. Returns a function that unregisters them. */
  add(name: string, handlers: TableHandlers<unknown>, by: Listener["by"] = "item", isOwn = false): () => void {
    const listener = { name, path: name ? name.split(".") : [], handlers, by, isOwn };
    this.#all.add(listener);
    this.#callForPresent(listener);
    return () => void this.#all.delete(listener);
  }

  /** Calls the handlers of the player's own row again after the seat has changed, since the new seat's row may already exist. */
  reseat(): void {
    for (const listener of Array.from(this.#all)) if (listener.isOwn) this.#callForPresent(listener);
  }

  #callForPresent(listener: Listener): void {
    const slots = Array.from(this.tree.slots.values());
    for (const slot of slots) if (isOf(slot.table, listener)) this.#call(listener, "add", slot);
    if (slots[0]) this.#callForField(listener, slots[0].table, undefined, "add");
  }

  clear(): void {
    this.#all.clear();
  }

  /** Applies the changes, and returns a function that calls the handlers. */
  apply(changes: readonly Change[]): () => void {
    this.tree.repair(changes);
    if (!this.#all.size) {
      for (const change of changes) this.tree.apply(change);
      return () => {};
    }
    const listeners = Array.from(this.#all);
    const befores = this.#befores(changes, listeners);
    const names = listeners.filter(({ by }) => by === "item").map(({ name }) => name);
    const touched = names.length ? listChanges(this.tree, changes, names) : [];
    const comings: [is: "add" | "remove", slot: Slot][] = [];
    for (const change of changes) {
      const slot = this.tree.apply(change);
      if (slot && change.is !== "change") comings.push([change.is === "add" ? "add" : "remove", slot]);
    }
    const lists = touched.filter((list) => list.settle());
    const items = new Set(lists.flatMap((list) => list.slots));
    const hears = (listener: Listener, slot: Slot) => isOf(slot.table, listener) && (listener.by === "index" || !items.has(slot));
    return () => {
      for (const [is, slot] of comings) {
        for (const listener of listeners) if (hears(listener, slot)) this.#call(listener, is, slot);
      }
      for (const list of lists) {
        for (const listener of listeners) {
          if (listener.by === "index") continue;
          if (isOf(list.table, listener)) list.tell(listener.handlers, (is, slot, before) => this.#call(listener, is, slot, before));
        }
      }
      for (const [slot, before] of befores) {
        if (isSame(slot.value, before)) continue;
        for (const listener of listeners) {
          if (!slot.parent) this.#callForField(listener, slot.table, before, "change");
          else if (hears(listener, slot)) this.#call(listener, "change", slot, before);
        }
      }
    };
  }

  /**
   * Copies the rows that are about to change and have a `change` handler, to provide their previous values. A field with its own
   * visibility rule counts as part of its row.
   */
  #befores(changes: readonly Change[], listeners: readonly Listener[]): Map<Slot, unknown> {
    const befores = new Map<Slot, unknown>();
    const names = new Set(listeners.filter(({ handlers }) => handlers.change).map(({ name }) => name));
    for (const { entity } of changes) {
      for (let row: Entity | undefined = entity; row; row = row.table.key === "none" ? row.parent : undefined) {
        const slot = row.isThere && (!row.parent || names.has(row.table.name)) && this.tree.slotOf(row);
        if (slot && !befores.has(slot)) befores.set(slot, isStruct(slot.value) ? copyStructs(slot.value) : slot.value);
      }
    }
    return befores;
  }

  #call(listener: Listener, is: "add" | "change" | "remove", slot: Slot, before?: unknown): void {
    const { handlers } = listener;
    if (!handlers[is] || !this.#all.has(listener)) return;
    const parents: Key[] = [];
    for (let above = slot.parent; above; above = above.parent) if (above.table.key !== "none") parents.unshift(above.key);
    guarded(() =>
      is === "change" ? handlers.change?.(slot.value, slot.key, before, parents) : handlers[is]?.(slot.value, slot.key, parents),
    );
  }

  /** Calls a listener of the root, or of one of the root's fields. `add` and `remove` fire when the field gains or loses its value. */
  #callForField(listener: Listener, root: Table, rootBefore: unknown, cause: "add" | "change"): void {
    if (hasCollection(root, listener.name)) return;
    const [value, before] = [readPath(this.tree.root, listener.path), readPath(rootBefore, listener.path)];
    if (isSame(value, before) || isCollection(value)) return;
    const slot = { parent: undefined, key: undefined, table: root, values: [], value };
    if (before === undefined) this.#call(listener, "add", slot);
    if (cause === "change") this.#call(listener, "change", slot, before);
    if (value === undefined) this.#call(listener, "remove", { ...slot, value: before });
  }
}

/** Returns whether the listener listens to this table's rows. Nested lists share one name, which refers to the outer list. */
function isOf(table: Table, { name }: Listener): boolean {
  return table.name === name && table.path.length > 0 && !isOfRoot(table);
}

/** Returns whether the table holds only fields of the root. */
function isOfRoot({ key, parent }: Table): boolean {
  return key === "none" && (!parent || isOfRoot(parent));
}

function hasCollection(table: Table, name: string): boolean {
  return (table.name === name && !isOfRoot(table)) || table.children.some((child) => hasCollection(child, name));
}
