// Turns a frame's changes to a list into add, change and remove calls for its items. The state tree stores lists by index, and `items.ts`
// works out which item moved where. Does no I/O.
//
// Invariants: `add` and `remove` report only items that entered or left the list, and a struct stays the same object wherever it moves.
// Each call is an exact operation on a copy of the list that grows and shrinks only at its end, so handlers that keep data per index stay
// correct.

import { type Item, originsOf } from "./items.js";
import type { Change, Entity } from "./mirror.js";
import type { Table } from "./schema.js";
import { isStructRow, place, type Slot, type Tree } from "./tree.js";
import type { TableHandlers } from "./types.js";
import { assignStructs, copyStructs, isSame, readPath, type Struct, snapshot } from "./values.js";

type Call = (is: "add" | "change" | "remove", slot: Slot, before?: unknown) => void;

/** Returns a `ListChange` for each list in `names` that the changes touch. Call it before the changes are applied. */
export function listChanges(tree: Tree, changes: readonly Change[], names: readonly string[]): ListChange[] {
  const lists = new Map<unknown, ListChange>();
  for (const change of changes) {
    for (let entity = change.entity; entity.parent; entity = entity.parent) {
      const { table } = entity;
      if (table.key !== "index" || !table.path.length || !names.includes(table.name)) continue;
      // Handlers for what is in the items know those by their places.
      if (names.some((name) => name.startsWith(`${table.name}.`))) continue;
      const parent = tree.slotOf(entity.parent);
      const array = readPath(parent?.value, table.path);
      if (!parent || !Array.isArray(array)) continue;
      const list = lists.get(array) ?? new ListChange(tree, entity.parent, table, array);
      lists.set(array, list);
      list.touch(entity);
    }
  }
  return Array.from(lists.values()).filter((list) => list.keep());
}

export class ListChange {
  /** The tree's slots for the list indexes that the frame touched. */
  readonly slots: Slot[] = [];
  readonly #entities = new Set<Entity>();
  readonly #length: number;
  readonly #arePlain: boolean;
  /** For each touched index: the item object that the handlers know, and a copy of its values from before the frame. */
  readonly #before = new Map<number, [item: unknown, copy: unknown]>();
  #places: number[] = [];
  /** The former indexes of the items that left the list. `#came` has the indexes of the new items. */
  #gone: number[] = [];
  #came: number[] = [];

  constructor(
    private readonly tree: Tree,
    private readonly parent: Entity,
    readonly table: Table,
    private array: unknown[],
  ) {
    this.#length = array.length;
    this.#arePlain = table.fields[0]?.path.length === 0;
  }

  touch(entity: Entity): void {
    this.#entities.add(entity);
  }

  /** Copies the items that are about to change. Returns false if the list should be handled by index alone, without matching its items. */
  keep(): boolean {
    const entities = Array.from(this.#entities).sort((one, other) => (one.key as number) - (other.key as number));
    this.#places = entities.map(({ key }) => key as number);
    // The list of another match has other rows in the same places.
    if (new Set(this.#places).size < entities.length) return false;
    if (entities.length === 1 && !this.#arePlain) return false;
    for (const entity of entities) {
      const slot = this.tree.slotOf(entity);
      if (!slot) continue;
      if (slot.table !== this.table) return false;
      this.slots.push(slot);
      const copy = snapshot(slot.value);
      this.#before.set(slot.key as number, [isStructRow(this.table) ? slot.value : copy, copy]);
    }
    return true;
  }

  /**
   * Matches the items to their former indexes after the changes were applied, and moves struct objects along with their items. Returns
   * false if that is not possible.
   */
  settle(): boolean {
    const { table, tree } = this;
    const array = this.#follow();
    const slots = Array.from(this.#entities).flatMap((entity) => tree.slotOf(entity) ?? []);
    const places = this.#places.filter((at) => at < array.length);
    // Only damaged bytes leave gaps.
    const isDense = slots.length === places.length && places.length - this.#before.size === array.length - this.#length;
    if (!isDense || !tree.slots.has(this.parent) || slots.some((slot) => slot.table !== table)) return false;
    const before = new Map(Array.from(this.#before, ([at, [, copy]]) => [at, itemOf(table, copy)]));
    const origins = originsOf(before, new Map(places.map((at) => [at, itemOf(table, array[at])])), idOf(table), this.#arePlain);
    const kept = new Set(origins.values());
    this.#gone = Array.from(before.keys()).filter((at) => !kept.has(at));
    this.#came = places.filter((at) => !origins.has(at));
    for (const slot of slots) this.slots.push(slot);
    if (!isStructRow(table)) return true;
    const moved = slots.filter(({ key }) => origins.get(key as number) !== key);
    for (const slot of moved) place(slot, [], copyStructs(slot.value as Struct));
    for (const slot of moved) {
      const [item] = this.#before.get(origins.get(slot.key as number) ?? -1) ?? [];
      if (item) place(slot, [], assignStructs(item as Struct, slot.value as Struct));
    }
    for (const at of this.#gone) {
      const [item, copy] = this.#before.get(at) as [Struct, Struct];
      this.#before.set(at, [assignStructs(item, copy), copy]);
    }
    this.#follow();
    return true;
  }

  /** Reports the list's changes to one set of handlers, through `call`. */
  tell({ add, change, remove }: TableHandlers<unknown>, call: Call): void {
    const { array, table } = this;
    let [gone, came] = [this.#gone, this.#came];
    const hasBoth = add && remove;
    if (change && !hasBoth) {
      // These handlers could not follow an item that goes while another comes.
      const count = Math.min(gone.length, came.length);
      [gone, came] = [gone.slice(0, gone.length - count), came.slice(count)];
    } else if (change || !hasBoth) {
      // A plain value that has taken the place of another is a change. A struct is the same item then, and in neither list.
      const [left, entered] = [new Set(gone), new Set(came)];
      [gone, came] = [gone.filter((at) => !entered.has(at)), came.filter((at) => !left.has(at))];
    }
    const parent = this.tree.slotOf(this.parent);
    const tell = (is: "add" | "change" | "remove", key: number, value: unknown, before?: unknown) =>
      call(is, { parent, key, table, values: [], value }, before);
    const replace = (at: number, item: unknown, held: unknown) => {
      if (change && !areAlike(table, item, held)) tell("change", at, item, held);
    };
    const was = (at: number) => this.#before.get(at) ?? [array[at], array[at]];
    const end = this.#length - gone.length;
    for (let nth = gone.length - 1; nth >= 0; nth--) {
      const [item] = was(gone[nth] as number);
      if (remove) replace(end + nth, item, was(end + nth)[1]);
      tell("remove", end + nth, item);
    }
    for (const [nth, at] of came.entries()) tell("add", end + nth, array[at]);
    for (const at of this.#places) if (at < end) replace(at, array[at], was(at)[1]);
    for (const [nth, at] of came.entries()) replace(end + nth, array[end + nth], array[at]);
  }

  /** Looks up the list's current array and returns it. A write replaces the array if it was frozen. */
  #follow(): unknown[] {
    const array = readPath(this.tree.slotOf(this.parent)?.value, this.table.path);
    if (Array.isArray(array)) this.array = array;
    return this.array;
  }
}

function idOf(table: Table): number {
  return table.fields.filter(({ isSmooth }) => !isSmooth).findIndex(({ path }) => path.join(".") === "id");
}

function itemOf({ fields, children }: Table, value: unknown): Item {
  const known = fields.filter(({ isSmooth, path }) => !isSmooth && path.length).map(({ path }) => readPath(value, path));
  return {
    whole: JSON.stringify(value, children.length ? withMaps : undefined),
    fields: known.map((part) => (part instanceof Uint8Array ? part.join() : part)),
  };
}

/** Whether two list items have equal values, ignoring their nested maps and lists. */
function areAlike({ children }: Table, one: unknown, other: unknown): boolean {
  return children.length ? JSON.stringify(one, withoutCollections) === JSON.stringify(other, withoutCollections) : isSame(one, other);
}

function withMaps(_: string, part: unknown): unknown {
  return part instanceof Map ? Array.from(part).sort(([one], [other]) => (one < other ? -1 : 1)) : part;
}

function withoutCollections(_: string, part: unknown): unknown {
  return part instanceof Map || Array.isArray(part) ? 0 : part;
}
