// Finds the synced-state fields that decide who sees which rows, and what an invalid value in one hides. engine/state.c does the hiding.

import type { Reference, Tables } from "./tables.ts";

/** How a field of synced state affects which rows clients see. */
export interface Decides {
  /**
   * The tables whose rows are hidden if the field is invalid, in the field's own row or below it. For a viewer's field this is the
   * viewers' table, and means that the viewer's position is invalid.
   */
  tables: number[];
  /** Whether the field identifies a seat or a group. Rounding or clamping its number would then identify another one. */
  isLabel: boolean;
}

/** The number of a viewer's leading fields that give its area of view: `x`, `y` and `radius`. The next field is `follows`. */
const EYE_FIELDS = 3;

export function decidesOf({ tables, eyes }: Tables, index: number, field: number): Decides {
  const { viewers, parent = 0 } = tables[index];
  if (viewers) return { tables: field < EYE_FIELDS ? [index] : [], isLabel: field === EYE_FIELDS };
  if (tables[parent].viewers) return { tables: [index], isLabel: false };
  const isThis = (source: Reference | undefined): boolean => source?.table === index && source.field === field;
  const labelled = [...tables.keys()].filter((at) => isThis(tables[at].see?.owner ?? tables[at].see?.group));
  const near = tables[index].see?.near;
  const isEye = [...eyes.values()].some((eye) => eye.table === index && eye.fields.includes(field));
  const isPosition = isEye || near?.x === field || near?.y === field;
  return { tables: isPosition ? [index] : labelled, isLabel: labelled.length > 0 };
}

/** Returns a bit set, as two 32-bit words, of the tables in `hidden` and all tables nested below them. */
export function bitsOf({ tables }: Tables, hidden: number[]): number[] {
  const words = [0, 0];
  const has = (at: number | undefined): boolean => at !== undefined && (hidden.includes(at) || has(tables[at].parent));
  if (hidden.length === 0) return words;
  for (const at of tables.keys()) {
    // A viewer keeps its groups.
    if (tables[tables[at].parent ?? 0].viewers ? hidden.includes(at) : has(at)) words[at >> 5] |= 1 << (at & 31);
  }
  return words;
}
