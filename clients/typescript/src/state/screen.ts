// Overlays predicted rows on the interpolated state that is drawn (the "past"). Does no I/O. A shown row keeps the same object, whether
// its values are interpolated or predicted: the overlay takes that object over, and interpolation continues on a hidden one.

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
  /** The predicted state after all inputs so far. */
  readonly state: Struct;
  readonly motions: readonly Motion[];
}

/** The drawing state of a row that is predicted, or is blending back from prediction to interpolation. */
interface Stand {
  object: Struct;
  /** The row's predicted motion. `undefined` once the row is interpolated again. */
  motion: Motion | undefined;
  entity: Entity | undefined;
  /** The remaining drawing offset of each leaf field. It smooths the switch between interpolation and prediction, in either direction. */
  offsets: number[];
}

/** The rows that the screen draws for one predicted table or field. */
interface Stands {
  part: Part;
  readonly rows: Map<Key, Stand>;
}

export class Screen {
  /** The objects drawn for rows that the overlay has taken over from the interpolated state. */
  readonly #objects = new Map<Entity, Struct>();
  /** The interpolated rows that a prediction has replaced or hidden in the frame being drawn. */
  #covered = new Set<Entity>();
  /** The drawing state of the predicted rows, by prediction and then by the name given to `predictRows`. */
  readonly #stands = new Map<object, Map<string, Stands>>();
  #drawnAt: number | undefined;
  #fade = 1;

  constructor(private readonly tree: Tree) {}

  /** Starts drawing a frame; call it before interpolating. Predictions not in `going` have ended, so their rows are interpolated again. */
  begin(now: number, going: readonly object[]): void {
    this.#fade = fadeOf(this.#drawnAt, now);
    this.#drawnAt = now;
    this.#covered = new Set();
    for (const prediction of this.#stands.keys()) if (!going.includes(prediction)) this.cover(prediction, undefined);
  }

  /** Draws an interpolated row with these predicted values instead. Without `values`, the row stays as it was last drawn. */
  coverRow(entity: Entity, values: Struct | undefined): void {
    const slot = this.tree.slotOf(entity);
    if (!slot || !(values || this.#objects.has(entity))) return;
    const object = this.#takeOver(entity);
    this.#covered.add(entity);
    this.#show(entity, slot, values ? assignAll(object, values) : object);
  }

  /** Overlays the rows of a prediction. Without `drawing`, removes that overlay, so the interpolated rows show again. */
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

  /** Finishes drawing a frame: objects that no prediction has written get their interpolated values. */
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

  /** Returns the drawing state of a predicted row, updated with its predicted values. */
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

  /** Returns the drawing state of a row blending back from prediction to interpolation, or `undefined` once the blend is complete. */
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

  /** Takes over and returns the object drawn for an interpolated row: its existing object, or `spawned` if prediction created the row. */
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

  /** Sets or removes a row of a top-level table, unless the interpolated state lacks the table, as it may just after a module upgrade. */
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
