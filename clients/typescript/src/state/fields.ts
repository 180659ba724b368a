// Implements `world.onField`, by turning a handler of one field into handlers of its table's rows.

import type { Layout } from "./schema.js";
import { leavesOf } from "./scope.js";
import type { Blanks } from "./tree.js";
import type { FieldHandler, Key, TableHandlers } from "./types.js";
import { has, isCollection, isSame, isStruct, readPath, snapshot } from "./values.js";

/** Returns table handlers that call `changed` when `field` changes in a row whose key passes `isWanted`. */
export function fieldHandlers(field: string, isWanted: (key: Key) => boolean, changed: FieldHandler<unknown>): TableHandlers<unknown> {
  const path = field.split(".");
  const change = (row: unknown, key: Key, rowBefore: unknown, parents: Key[]) => {
    if (!isWanted(key)) return;
    const [value, before] = [readPath(row, path), readPath(rowBefore, path)];
    if (!isSame(value, before)) changed(snapshot(value), before, key, parents);
  };
  return { add: (row, key, parents) => change(row, key, undefined, parents), change };
}

/** Throws a `TypeError` for a field that neither the server's schema nor the page's has. A table that the server lacks is not checked. */
export function needField({ tables }: Layout, blanks: Blanks, name: string, field: string): void {
  const table = tables.find((table) => table.name === name && (table.key !== "none" || !table.parent));
  if (!table) {
    const names = tables.flatMap((table) => table.fields.map(({ path }) => [table.name, ...path].filter(Boolean).join(".")));
    if (hasName(names, name)) throw new TypeError(`onField takes a map or a list, and "${name}" is none: make it part of the field's name`);
    return;
  }
  const names = leavesOf(table, []).map(({ path }) => path.join("."));
  const path = field.split(".");
  const last = path.pop() as string;
  const own = readPath(blanks(table), path);
  if (hasName(names, field) || (isStruct(own) && has(own, last) && !isCollection(own[last]))) return;
  throw new TypeError(`${name ? `"${name}"` : "the state"} has no field "${field}": it has ${names.join(", ")}. Use on for maps and lists`);
}

function hasName(names: readonly string[], name: string): boolean {
  return names.some((other) => `${other}.`.startsWith(`${name}.`));
}
