// Computes where to draw a predicted row: interpolated between its last two steps, plus the fading remainder of server corrections. Does
// no I/O. A `Motion` lasts as long as its row is predicted, from its spawning through the server's first frame of it, so it is also the
// row's identity on screen.

import { distance, type Field, moved } from "./schema.js";
import type { Body, Leaf } from "./scope.js";
import { assignStructs, readLeaf, type Struct, writePath } from "./values.js";

const FADE_MS = 100;

export class Motion {
  readonly drawn: Struct = {};
  /** How far each leaf field moved in the last step, if it is smooth. `errors` has its remaining drawn offset from the prediction. */
  readonly strides: number[] = [];
  readonly errors: number[] = [];

  constructor(public body: Body) {}

  /** Records a prediction step. `before` has the row's leaf values before the step; without it, the row counts as not moving. */
  step(before: readonly unknown[] | undefined): void {
    const { part, values } = this.body;
    for (let at = 0; at < values.length; at++) this.strides[at] = wayOf((part.leaves[at] as Leaf).field, before?.[at], values[at]) ?? 0;
  }

  /** Records a server correction as an offset that fades out. `before` has the row's leaf values before the correction. */
  correct(before: readonly unknown[] | undefined): void {
    const { part, values } = this.body;
    for (let at = 0; at < values.length; at++) {
      const error = wayOf((part.leaves[at] as Leaf).field, values[at], before?.[at]);
      if (error === undefined) this.errors[at] = this.strides[at] = 0;
      else this.errors[at] = (this.errors[at] ?? 0) + error;
    }
  }

  /** Updates `drawn`. `ahead` is the fraction of the last step that is not shown yet. */
  draw(fade: number, ahead: number): void {
    const { part, row } = this.body;
    assignStructs(this.drawn, row);
    shift(this.drawn, part.leaves, this.strides, -ahead);
    fadeOut(this.errors, part.leaves, fade);
    shift(this.drawn, part.leaves, this.errors, 1);
  }
}

/** Returns the fraction of a correction that remains after fading from `since` to `now`. */
export function fadeOf(since: number | undefined, now: number): number {
  return Math.exp(Math.min(0, (since ?? now) - now) / FADE_MS);
}

/** Multiplies the drawing errors by `fade`. An error below 1% of its field's quantization step becomes zero. */
export function fadeOut(errors: number[], leaves: readonly Leaf[], fade: number): void {
  for (let at = 0; at < leaves.length; at++) {
    const { field } = leaves[at] as Leaf;
    const error = (errors[at] ?? 0) * fade;
    errors[at] = Math.abs(error * field.scale) < 0.01 && field.type !== "float" ? 0 : error;
  }
}

/** Moves each smooth field of a row by its entry in `ways`, multiplied by `times`. Returns the row, or its replacement if it was frozen. */
export function shift(row: Struct, leaves: readonly Leaf[], ways: readonly number[], times: number): Struct {
  for (let at = 0; at < leaves.length; at++) {
    const { field, path } = leaves[at] as Leaf;
    const way = ways[at];
    const value = way && readLeaf(row, path);
    if (way && typeof value === "number") row = writePath(row, path, moved(field, value, way * times));
  }
  return row;
}

/** Returns the signed distance between two values, or `undefined` if the field is not smooth or the change is too large to interpolate. */
export function wayOf(field: Field, from: unknown, to: unknown): number | undefined {
  if (!field.isSmooth || typeof from !== "number" || typeof to !== "number") return undefined;
  const way = distance(field, from, to);
  return Math.abs(way) <= field.jump ? way : undefined;
}
