// The SDK's side of engine/state.c: builds the engine's plan for walking synced state, and turns invalid values it finds into messages.

import { isProxy } from "./contents.ts";
import { bitsOf, decidesOf } from "./deciding.ts";
import { engine } from "./host.ts";
import { inspect } from "./inspect.ts";
import type { Field, Table, Tables } from "./tables.ts";

// The enums and structs of engine/state.c.
const TYPES = ["bool", "int", "enum", "fixed", "angle", "float", "double", "text", "bytes"];
const KEYS = ["none", "index", "int", "seat", "text"];
const [IS_OPTIONAL, IS_MANUAL, IS_GROUPS, HAS_CHILDREN, IS_VIEWERS] = [1, 2, 4, 8, 16];
const IS_SET = 128;
const FAULTS = ["type", "getter", "range", "key", "number key", "rows", "bytes", "groups"] as const;
const TABLE_WORDS = 14;

/**
 * An invalid value that the engine found in the synced state. `field` is -1 if the map or list itself is invalid. `keys` are those of the
 * row and its ancestors, the innermost first.
 */
export type Fault = [kind: number, value: unknown, table: number, field: number, depth: number, ...keys: unknown[]];

const TEXT_SHOWN_MAX = 40;

/**
 * Builds the plan by which the engine walks the synced state. The plan is also mutable state: it records which `manual()` tables are
 * touched, and which invalid values were already reported.
 */
export function planOf(schema: Tables): Uint32Array {
  const { tables, types } = schema;
  const rest: number[] = [];
  const append = (words: number[]): number => 1 + tables.length * TABLE_WORDS + rest.push(...words) - words.length;
  const pathOf = (path: string[] = []): number[] => [append(path.flatMap((name) => [engine.atom(name), 0, 0])), path.length];
  const fieldOf = (index: number, place: number): number[] => {
    const { type, optional, path, values = [], bits = 0, scale = bits ? 2 ** bits / (2 * Math.PI) : 1 } = tables[index].fields[place];
    const decides = decidesOf(schema, index, place);
    const atoms = append(values.map((value) => engine.atom(value)));
    const halves = new Uint32Array(Float64Array.of(scale).buffer);
    const words = [TYPES.indexOf(type), optional ? 1 : 0, ...pathOf(path), atoms, values.length, 2 ** bits - 1, 0];
    return [...words, decides.isLabel ? 1 : 0, ...halves, ...bitsOf(schema, decides.tables), 0, 0];
  };
  const heads = tables.flatMap(({ parent = 0, key, path, fields, viewers }, index) => {
    const { kind, isOptional, isManual } = types[index].parts;
    const flags =
      (kind === "struct" && isOptional ? IS_OPTIONAL : 0) |
      (isManual ? IS_MANUAL : 0) |
      (kind === "set" ? IS_SET : 0) |
      (viewers ? IS_VIEWERS : 0) |
      (tables[parent].viewers ? IS_GROUPS : 0) |
      (tables.some((other) => other.parent === index) ? HAS_CHILDREN : 0);
    const columns = fields.reduce((sum, { type, optional }) => sum + (type === "double" ? 2 : 1) + (optional ? 1 : 0), 0);
    const rowBytes = 4 * ((parent > 0 ? 1 : 0) + (key === "none" ? 0 : 1) + columns);
    const first = append(fields.flatMap((_, place) => fieldOf(index, place)));
    return [0, parent, KEYS.indexOf(key), flags, ...pathOf(path), first, fields.length, rowBytes, 0, 0, 0, 0, 0];
  });
  return Uint32Array.from([tables.length, ...heads, ...rest]);
}

/** Marks a table so that the next walk of the state reads it. Its ancestors must be marked too. */
export function touch(plan: Uint32Array, table: number): void {
  plan[1 + table * TABLE_WORDS] = 1;
}

/** For a number that its field cannot hold, what clients get in its place. Undefined for any other fault. */
export function insteadOfNumber([kind, , table]: Fault): string | undefined {
  if (FAULTS[kind] === "range") return table === 0 ? "clients keep its last value" : "clients do not get that row";
}

/** Formats an invalid value in the synced state as a log line. */
export function explain(schema: Tables, [kind, value, index, place, depth, ...keys]: Fault): string {
  const { tables } = schema;
  const table = tables[index];
  const field: Field | undefined = table.fields[place];
  const chain: Table[] = [];
  for (let at: number | undefined = index; at !== undefined; at = tables[at].parent) chain.push(tables[at]);
  const steps = chain.map(({ path = [], key }, at) => {
    if (at === 0 && !field) return dotted(path.slice(0, depth));
    return dotted(path) + (key === "none" ? "" : `[${shown(keys[at])}]`);
  });
  const path = `state${steps.reverse().join("")}${dotted(field?.path.slice(0, depth) ?? [])}`;
  const isStruct = depth < (field?.path ?? table.path ?? []).length;
  const decides = field && decidesOf(schema, index, place);
  const hidden = decides && hiddenBy(schema, index, decides.tables);
  const hasPreset = schema.presets.some((preset) => preset.table === index && preset.path === field?.path);
  const blank = hasPreset ? "the default of its type, not that of default()" : "the default";
  const instead = hidden ?? `clients get ${isStruct ? "defaults" : field ? blank : "an empty one"}`;
  const isSet = schema.types[index].parts.kind === "set";
  const limit = "all tables together have 65,536 rows and 1 MiB at most";
  const words = {
    type: `is ${shown(value)}, not ${isStruct ? "an object" : isSet ? "a Set" : wanted(table, field, decides?.isLabel)}: ${instead}`,
    getter: `has a getter, which a sync does not run: ${instead}. Keep the value in a plain property`,
    range: `is ${shown(value)}, which its t.${field?.type} cannot hold${Number.isFinite(value) ? ", unlike t.double" : ""}`,
    key: `has the key ${shown(value)}, not ${WANTED_KEYS[table.key]}: clients do not get that row`,
    "number key": `has the key ${shown(value)}, which clients get as a text. For numbers as keys write ${isSet ? "t.set(t.int())" : "t.map(t.int(), …)"}`,
    rows: `has too many rows: clients get the first ${shown(value)}, since ${limit}`,
    bytes: `is too large: ${hidden ?? `clients get ${field ? "an empty one" : `the first ${shown(value)} rows`}`}, since ${limit}`,
    groups: "has more than 64 groups: the others do not count",
  };
  return `${path} ${words[FAULTS[kind]]}`.toWellFormed();
}

/**
 * Describes what clients no longer see because a field that controls visibility is invalid. `hidden` are the affected tables. Undefined if
 * the field controls none.
 */
function hiddenBy({ tables, names }: Tables, index: number, hidden: number[]): string | undefined {
  if (tables[index].viewers) return hidden.length > 0 ? "no row is near that seat" : "it does not count";
  if (hidden.length === 0) return undefined;
  if (tables[tables[index].parent ?? 0].viewers) return "it is no group";
  const what = hidden.includes(index) ? "that row" : `its ${hidden.map((at) => `state.${names[at]}`).join(" and ")}`;
  return `it decides who sees what, so nobody gets ${what}`;
}

const WANTED_KEYS: Record<string, string> = { int: "a whole number of 32 bits", seat: "a seat", text: "a text of up to 256 bytes" };
const WANTED_VALUES: Record<string, string> = { bool: "true or false", text: "a text", bytes: "a Uint8Array" };

function wanted({ key }: Table, field: Field | undefined, isLabel = false): string {
  if (!field) return key === "index" ? "an array" : "a Map";
  if (isLabel && field.type === "int") return WANTED_KEYS.int;
  return field.values ? `one of ${field.values.map(shown).join(", ")}` : (WANTED_VALUES[field.type] ?? "a finite number");
}

function dotted(path: string[]): string {
  return path.map((name) => `.${name}`).join("");
}

/** Formats a value for a message, without running any of the author's code, which could throw. */
function shown(value: unknown): string {
  if (typeof value === "string") return inspect(value.length > TEXT_SHOWN_MAX ? `${value.slice(0, TEXT_SHOWN_MAX)}…` : value);
  if (typeof value === "function") return "a function";
  if (typeof value !== "object" || value === null) return inspect(value);
  if (isProxy(value)) return "a Proxy";
  if (Array.isArray(value)) return "an array";
  const kinds = [Map.prototype, Set.prototype, Promise.prototype, Date.prototype];
  const kind = kinds.find((prototype) => prototype === Object.getPrototypeOf(value));
  return kind ? `a ${kind.constructor.name}` : ArrayBuffer.isView(value) ? "a typed array" : "an object";
}
