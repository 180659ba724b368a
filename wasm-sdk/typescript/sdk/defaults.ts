// Updates a state that an earlier version saved to this version's schema, by giving missing fields their defaults. Nothing is removed or
// converted.
//
// An upgrade must not reveal rows that an invalid value has hidden. So a field that decides who sees rows stays `undefined` if it was, and
// a field that identifies a seat or a group does not get its `default()`: a new field cannot be told from one that a row has always
// lacked.

import { type Decides, decidesOf } from "./deciding.ts";
import type { Row, Type } from "./schema.ts";
import { Tables } from "./tables.ts";

/** A tree of the fields that decide who sees rows, keyed by the field names that lead to them. Maps and lists add no level. */
interface Deciding {
  decides?: Decides;
  below: Map<string, Deciding>;
}

/**
 * Gives the missing fields of a loaded `state` their defaults. A value in `fresh`, the state that this version's constructor made, is
 * preferred to the schema's default.
 */
export function addDefaults(root: Type, state: unknown, fresh?: unknown): void {
  add(root, state, fresh, decidingOf(new Tables(root)));
}

function add(type: Type, value: unknown, fresh: unknown, deciding: Deciding | undefined): void {
  if (typeof value !== "object" || value === null) return;
  const { fields, item, isViewers } = type.parts;
  if (fields) {
    for (let at = 0; at < fields.length; at++) {
      const name = fields[at][0];
      const field = fields[at][1];
      const held = (value as Row)[name];
      if (held !== undefined) {
        if (typeof held === "object") add(field, held, (fresh as Row | undefined)?.[name], deciding?.below.get(name));
        continue;
      }
      const { kind, isOptional, preset } = field.parts;
      const inner = deciding?.below.get(name);
      if (isOptional && !preset) continue;
      if ((kind === "local" || isOptional || (inner && !field.parts.item)) && name in value) continue;
      if (preset && inner?.decides?.isLabel) continue;
      const made = (fresh as Row | undefined)?.[name] ?? field.initial();
      withhold(field, made, inner);
      Reflect.set(value, name, made);
    }
  } else if ((item?.parts.fields || item?.parts.item) && !isViewers && (value instanceof Map || Array.isArray(value))) {
    for (const row of value.values()) add(item, row, undefined, deciding);
  }
}

/** In a struct that was newly created from defaults, unsets the fields that identify a seat or a group and have a `default()`. */
function withhold({ parts }: Type, made: unknown, deciding: Deciding | undefined): void {
  if (!deciding || typeof made !== "object" || made === null) return;
  for (const [name, field] of parts.fields ?? []) {
    const inner = deciding.below.get(name);
    if (field.parts.preset && inner?.decides?.isLabel) Reflect.set(made, name, undefined);
    else withhold(field, (made as Row)[name], inner);
  }
}

function decidingOf(schema: Tables): Deciding {
  const root: Deciding = { below: new Map() };
  schema.tables.forEach(({ fields }, table) => {
    fields.forEach(({ path }, field) => {
      const decides = decidesOf(schema, table, field);
      if (decides.tables.length === 0) return;
      let place = root;
      for (const name of [...schema.names[table].split(".").filter(Boolean), ...path]) {
        if (!place.below.has(name)) place.below.set(name, { below: new Map() });
        place = place.below.get(name) as Deciding;
      }
      place.decides = decides;
    });
  });
  return root;
}
