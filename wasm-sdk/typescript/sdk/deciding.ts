// The fields that decide who sees rows, and what a wrong value in one of them hides. engine/state.c does the hiding.

import type { Reference, Tables } from "./tables.ts";

/** What depends on a field. */
export interface Decides {
  /** The tables whose rows are left out, in the field's own row or below it. For a viewer it is its own table, and stands for its eye. */
  tables: number[];
  /** The field names a seat or a group, so a number that is rounded or clamped would name another one. */
  isLabel: boolean;
}

/** A viewer's fields begin with `x`, `y` and `radius`, and `follows` is the next. */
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

/** A bit for each of these tables and for all below them, as two words. */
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
