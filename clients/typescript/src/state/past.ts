// The interpolation buffer: holds the state as it was a moment ago. Changes are queued until their time is drawn, and smooth fields are
// interpolated as docs/reference/protocol.md describes. Does no I/O. Drawing allocates objects only for rows that appear.

import type { Change, Entity } from "./mirror.js";
import { distance, type Field, moved } from "./schema.js";
import { type Blanks, place, Tree } from "./tree.js";

interface Frame {
  readonly time: number;
  readonly changes: readonly Change[];
}

// While nothing is drawn, frames wait no longer than this beyond the two ticks. The clock is never so far behind.
const KEPT_MS = 1000;
const FRAMES_MAX = 1000;

export class Past {
  readonly tree: Tree;
  readonly #frames: Frame[] = [];

  /** Creates the buffer with these entities as its initial state. Parents must come first. */
  constructor(blanks: Blanks, entities: readonly Entity[]) {
    this.tree = new Tree(blanks, "past");
    for (const entity of entities) this.tree.apply({ is: "add", entity, table: entity.table, values: entity.values, since: 0 });
  }

  add(time: number, changes: readonly Change[], tickMs: number): void {
    if (changes.length) this.#frames.push({ time, changes });
    this.reach(this.#frames.length > FRAMES_MAX ? (this.#frames[0] as Frame).time : time - 2 * tickMs - KEPT_MS);
  }

  /** Applies the frames up to this match time. */
  reach(time: number): void {
    for (let frame = this.#frames[0]; frame && frame.time <= time; frame = this.#frames[0]) {
      this.#frames.shift();
      this.tree.repair(frame.changes);
      for (const change of frame.changes) this.tree.apply(change);
    }
  }

  /** Advances the tree to this match time, and interpolates its smooth fields. The time must not go backwards. */
  show(time: number, tickMs: number): void {
    this.reach(time);
    for (const { time: end, changes } of this.#frames) {
      if (end - 1.5 * tickMs > time) break;
      for (const change of changes) {
        const begin = end - change.since > 1.5 * tickMs ? end - tickMs : change.since;
        if (change.is === "change" && begin <= time) this.#blend(change, (time - begin) / (end - begin));
      }
    }
  }

  #blend({ entity, table, values }: Change, part: number): void {
    const slot = this.tree.slotOf(entity);
    if (slot?.table !== table) return;
    for (let at = 0; at < values.length; at++) {
      const field = table.fields[at] as Field;
      if (!field.isSmooth) continue;
      const from = slot.values[at] as number;
      const way = distance(field, from, values[at] as number);
      if (way !== 0 && Math.abs(way) <= field.jump) place(slot, field.path, moved(field, from, way * part));
    }
  }
}
