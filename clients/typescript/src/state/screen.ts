// Puts predicted rows into the past that is shown. Pure. A row keeps one object for as long as it is shown, whether its values come from the
// past or from a prediction: the screen takes that object over, and the past goes on with another that nobody sees.

import type { Entity } from "./mirror.js";
import { fadeOf, fadeOut, type Motion, shift, wayOf } from "./motion.js";
import type { Table } from "./schema.js";
import { type Part, rowsOf } from "./scope.js";
import { hide, place, type Slot, show, type Tree } from "./tree.js";
import type { Key } from "./types.js";
import { assignAll, readPath, type Struct } from "./values.js";

/** The rows of a `predictRows`, as they are to be drawn in this frame. */
export interface Drawing {
  readonly parts: readonly Part[];
  /** The state after all inputs. */
  readonly state: Struct;
  readonly motions: readonly Motion[];
}

/** A row that is predicted, or has just been. */
interface Stand {
  object: Struct;
  /** None once the row follows the past again. */
  motion: Motion | undefined;
  entity: Entity | undefined;
  /** How far from its place each leaf is still drawn, after the row has passed from the past to the prediction or back. */
  offsets: number[];
}

/** The rows that the screen draws for one predicted table or field. */
interface Stands {
  part: Part;
  readonly rows: Map<Key, Stand>;
}

export class Screen {
  /** The objects that are shown for rows of the past. */
  readonly #objects = new Map<Entity, Struct>();
  /** The rows of the past whose place a prediction has filled or emptied in this drawing. */
  #covered = new Set<Entity>();
  /** By the prediction and the name of the part. */
  readonly #stands = new Map<object, Map<string, Stands>>();
  #drawnAt: number | undefined;
  #fade = 1;

  constructor(private readonly tree: Tree) {}

  /** Begins a drawing, before the past is blended. The past is shown in the place of predictions that are not among `going`. */
  begin(now: number, going: readonly object[]): void {
    this.#fade = fadeOf(this.#drawnAt, now);
    this.#drawnAt = now;
    this.#covered = new Set();
    for (const prediction of this.#stands.keys()) if (!going.includes(prediction)) this.cover(prediction, undefined);
  }

  /** Shows a row of the past with these values. Without any it stays as it was drawn last. */
  coverRow(entity: Entity, values: Struct | undefined): void {
    const slot = this.tree.slotOf(entity);
    if (!slot || !(values || this.#objects.has(entity))) return;
    const object = this.#takeOver(entity);
    this.#covered.add(entity);
    this.#show(entity, slot, values ? assignAll(object, values) : object);
  }

  /** Shows the rows of a prediction. Without a drawing the past is shown in their place. */
  cover(prediction: object, drawing: Drawing | undefined): void {
    const all = this.#stands.get(prediction) ?? new Map<string, Stands>();
    for (const [name, stands] of all) {
      if (drawing?.parts.some((part) => part.name === name && part.table.id === stands.part.table.id)) continue;
      this.#lift(stands);
      all.delete(name);
    }
    if (!drawing) return void this.#stands.delete(prediction);
    this.#stands.set(prediction, all);
    for (const part of drawing.parts) {
      const stands = all.get(part.name) ?? { part, rows: new Map() };
      all.set(part.name, stands);
      if (stands.part !== part) for (const stand of stands.rows.values()) stand.offsets = [];
      stands.part = part;
      const motions = drawing.motions.filter(({ body }) => body.part === part);
      if (part.table.parent) this.#coverTable(stands, motions, rowsOf(part, drawing.state));
      else for (const { path } of part.leaves) place(this.#root, path, readPath(motions[0]?.drawn, path));
    }
  }

  /** Ends a drawing: the objects that no prediction has filled follow the past. */
  end(): void {
    for (const [entity, object] of this.#objects) {
      const slot = this.tree.slotOf(entity);
      if (!slot) this.#objects.delete(entity);
      else if (!this.#covered.has(entity)) this.#show(entity, slot, assignAll(object, slot.value));
    }
    for (const entity of this.#covered) (this.tree.slotOf(entity) as Slot).isCovered = true;
  }

  get #root(): Slot {
    return this.tree.slots.values().next().value as Slot;
  }

  #show(entity: Entity, slot: Slot, object: Struct): void {
    this.#objects.set(entity, object);
    show(slot, object);
  }

  #coverTable(stands: Stands, motions: readonly Motion[], predicted: ReadonlyMap<Key, Struct>): void {
    const { part, rows } = stands;
    const pasts = this.tree.entitiesOf(part.table);
    const ahead = new Map(motions.map((motion) => [motion.body.key, motion]));
    const keys = new Set(pasts.keys());
    for (const map of [ahead, rows]) for (const key of map.keys()) keys.add(key);
    for (const key of keys) {
      const [past, motion, last] = [pasts.get(key), ahead.get(key), rows.get(key)];
      const slot = past && this.tree.slotOf(past);
      const isLast = !!last && (last.entity ?? past) === past;
      if (!motion && !predicted.has(key) && slot && ((isLast && last.motion) || part.owns(slot.value, key))) {
        // The row is gone in the present, so the past must not bring it back.
        this.#covered.add(past);
        this.#put(part.table, key, undefined);
        continue;
      }
      if (last) fadeOut(last.offsets, part.leaves, this.#fade);
      const stand = motion ? this.#lead(last, motion, past) : this.#release(part, isLast ? last : undefined, past);
      if (stand) {
        rows.set(key, stand);
        stand.object = shift(stand.object, part.leaves, stand.offsets, 1);
        if (past) this.#covered.add(past);
        if (past && past === stand.entity) this.#takeOver(past, stand.object);
        this.#put(part.table, key, stand.object);
      } else if (!slot && last?.motion && predicted.has(key)) {
        // The row has left the prediction before the past has it.
        this.#put(part.table, key, last.object);
      } else {
        rows.delete(key);
        this.#put(part.table, key, slot?.value);
      }
    }
  }

  /** Returns the stand of a predicted row, with its values. */
  #lead(last: Stand | undefined, motion: Motion, past: Entity | undefined): Stand {
    const { part, entity } = motion.body;
    let stand = last;
    if (stand?.motion !== motion) {
      stand = { object: {}, motion, entity, offsets: [] };
      if (past && past === entity) {
        const offsets = offsetsOf(part, motion.drawn, last?.entity === past ? last.object : this.tree.slotOf(past)?.value);
        stand = { object: this.#takeOver(past), motion, entity, offsets };
      }
    }
    stand.entity = entity;
    stand.object = assignAll(stand.object, motion.drawn);
    return stand;
  }

  /** Returns the stand of a row that follows the past again, with its values, until it has got there. */
  #release(part: Part, stand: Stand | undefined, past: Entity | undefined): Stand | undefined {
    const slot = past && this.tree.slotOf(past);
    if (!stand || !slot) return undefined;
    if (stand.motion) Object.assign(stand, { motion: undefined, entity: past, offsets: offsetsOf(part, slot.value, stand.object) });
    else if (!stand.offsets.some((offset) => Math.abs(offset) > 1e-6)) return undefined;
    stand.object = assignAll(stand.object, slot.value);
    return stand;
  }

  #lift({ part: { table }, rows }: Stands): void {
    for (const key of rows.keys()) this.#put(table, key, undefined);
    for (const slot of this.tree.slots.values()) {
      if (slot.table.id !== table.id) continue;
      if (table.parent) show(slot, slot.value);
      else this.tree.write(slot);
    }
  }

  /** Returns the object that is shown for a row of the past: the past's own until now, or that of a spawned row. */
  #takeOver(entity: Entity, spawned?: Struct): Struct {
    const slot = this.tree.slotOf(entity) as Slot;
    const object = spawned ?? this.#objects.get(entity) ?? (slot.value as Struct);
    this.#objects.set(entity, object);
    if (object !== slot.value) return object;
    for (const [other, { table, values }] of slot.table.children.length ? this.tree.slots : new Map([[entity, slot]])) {
      let above: Entity | undefined = other;
      while (above && above !== entity) above = above.parent;
      if (above) this.tree.apply({ is: "add", entity: other, table, values, since: 0 });
    }
    return object;
  }

  /** Sets or removes a row of a top-level table. After an upgrade the past may lack the table for a moment. */
  #put(table: Table, key: Key, row: unknown): void {
    const parent = this.#root;
    if (!parent.table.children.some(({ id }) => id === table.id)) return;
    if (row) show({ parent, table, key }, row);
    else hide({ parent, table, key });
  }
}

function offsetsOf({ leaves }: Part, from: unknown, to: unknown): number[] {
  return leaves.map(({ field, path }) => wayOf(field, readPath(from, path), readPath(to, path)) ?? 0);
}
