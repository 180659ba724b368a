// How a predicted row is drawn: between its last two steps, and with what is left of its corrections. Pure. A motion lasts as long as its row
// is predicted, from its spawning through the server's first frame of it, so it is also that row's identity on the screen.

import { distance, type Field, moved } from "./schema.js";
import type { Body, Leaf } from "./scope.js";
import { assignStructs, readLeaf, type Struct, writePath } from "./values.js";

const FADE_MS = 100;

export class Motion {
  readonly drawn: Struct = {};
  /** For each leaf: the movement of a smooth field in the last step, and how far from the prediction it is still drawn. */
  readonly strides: number[] = [];
  readonly errors: number[] = [];

  constructor(public body: Body) {}

  /** The row has made a step from these values of its leaves. Without any it stands still. */
  step(before: readonly unknown[] | undefined): void {
    const { part, values } = this.body;
    for (let at = 0; at < values.length; at++) this.strides[at] = wayOf((part.leaves[at] as Leaf).field, before?.[at], values[at]) ?? 0;
  }

  /** A frame has changed the row, whose leaves had these values. */
  correct(before: readonly unknown[] | undefined): void {
    const { part, values } = this.body;
    for (let at = 0; at < values.length; at++) {
      const error = wayOf((part.leaves[at] as Leaf).field, values[at], before?.[at]);
      if (error === undefined) this.errors[at] = this.strides[at] = 0;
      else this.errors[at] = (this.errors[at] ?? 0) + error;
    }
  }

  /** Renews `drawn`. `ahead` is the share of the last step that is not shown yet. */
  draw(fade: number, ahead: number): void {
    const { part, row } = this.body;
    assignStructs(this.drawn, row);
    shift(this.drawn, part.leaves, this.strides, -ahead);
    fadeOut(this.errors, part.leaves, fade);
    shift(this.drawn, part.leaves, this.errors, 1);
  }
}

/** Returns the share of a correction that is left after some time. */
export function fadeOf(since: number | undefined, now: number): number {
  return Math.exp(Math.min(0, (since ?? now) - now) / FADE_MS);
}

/** Shrinks errors. One of a hundredth of the field's step is gone. */
export function fadeOut(errors: number[], leaves: readonly Leaf[], fade: number): void {
  for (let at = 0; at < leaves.length; at++) {
    const { field } = leaves[at] as Leaf;
    const error = (errors[at] ?? 0) * fade;
    errors[at] = Math.abs(error * field.scale) < 0.01 && field.type !== "float" ? 0 : error;
  }
}

/** Moves the smooth fields of a row by a multiple of these ways. Returns the row or its successor. */
export function shift(row: Struct, leaves: readonly Leaf[], ways: readonly number[], times: number): Struct {
  for (let at = 0; at < leaves.length; at++) {
    const { field, path } = leaves[at] as Leaf;
    const way = ways[at];
    const value = way && readLeaf(row, path);
    if (way && typeof value === "number") row = writePath(row, path, moved(field, value, way * times));
  }
  return row;
}

/** Returns the movement between two values, if it is one that is blended. */
export function wayOf(field: Field, from: unknown, to: unknown): number | undefined {
  if (!field.isSmooth || typeof from !== "number" || typeof to !== "number") return undefined;
  const way = distance(field, from, to);
  return Math.abs(way) <= field.jump ? way : undefined;
}
