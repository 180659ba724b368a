// Brings a state that an earlier version has saved up to this version's schema: what it lacks gets its default. Nothing is removed or converted.

import type { Row, Type } from "./schema.ts";

/** `fresh` is the same place in the state that this version's constructor has made, which is preferred to the schema's default. */
export function addDefaults(type: Type, value: unknown, fresh?: unknown): void {
  if (typeof value !== "object" || value === null) return;
  const { fields, item, isViewers } = type.parts;
  if (fields) {
    for (let at = 0; at < fields.length; at++) {
      const name = fields[at][0];
      const field = fields[at][1];
      const held = (value as Row)[name];
      if (held !== undefined) {
        if (typeof held === "object") addDefaults(field, held, (fresh as Row | undefined)?.[name]);
      } else if (field.parts.kind === "local" ? !(name in value) : !field.parts.isOptional) {
        Reflect.set(value, name, (fresh as Row | undefined)?.[name] ?? field.initial());
      }
    }
  } else if ((item?.parts.fields || item?.parts.item) && !isViewers && (value instanceof Map || Array.isArray(value))) {
    for (const row of value.values()) addDefaults(item, row);
  }
}
