// Declares the types of `static inputs` that clients send in packed form and that the node validates: those made of numbers, booleans,
// enums and structs of these. Inputs of other types stay JSON. docs/reference/protocol.md has the format, and
// protocol/state/src/inputs/declared.rs the limits.

import { FLOAT_MAX, rangeOf } from "./fitting.ts";
import { engine } from "./host.ts";
import type { Parts, Row, Type } from "./schema.ts";

const TEXT_BYTES_MAX = 16 * 1024;
const TYPES_MAX = 128;
const JSON_BYTES_MAX = 990;
const VALUE_BYTES = 24;
const STEPS_LIMIT = 2 ** 30;

/**
 * Describes an input struct to engine/input_records.c: a sample object with the properties of a validated input in their order, and the
 * description of each field.
 */
export type RecordStruct = [sample: Row, fields: RecordField[]];
type RecordField = [choices: readonly unknown[] | undefined, struct: RecordStruct | undefined, ifMissing: unknown];

interface Declared {
  /** The descriptions of the struct's fields, for the manifest. */
  fields: Row[];
  struct: RecordStruct;
  /** The most bytes that the fields take as JSON. */
  bytes: number;
}

/** Returns the schema of the input types that can be packed: as JSON for the manifest, and as structs for the engine. */
export function declareInputs(variants: [tag: string | number, type: Type][]): [text: string, structs: RecordStruct[]] {
  const [types, structs]: [Row[], RecordStruct[]] = [[], []];
  let textBytes = 1;
  for (const [tag, { parts }] of variants) {
    const declared = declaredOf(parts, tag);
    if (!declared || declared.bytes >= JSON_BYTES_MAX || !(typeof tag === "number" ? tag === (tag | 0) : tag.isWellFormed())) continue;
    const type = { type: tag, fields: declared.fields };
    const bytes = bytesOf(type) + 1;
    if (types.length === TYPES_MAX || textBytes + bytes > TEXT_BYTES_MAX) continue;
    textBytes += bytes;
    types.push(type);
    structs.push(declared.struct);
  }
  return [JSON.stringify(types), structs];
}

/** Returns a function that rounds a valid number of a `rounded()` field exactly as clients and the node do. */
export function rounderOf(parts: Parts): (value: number) => number {
  const [{ scale = 1, unit = 1 }, [least, most]] = [gridOf(parts), rangeOf(parts)];
  return (value) => {
    const steps = Math.floor((value * scale) / unit + 0.5);
    if (Math.abs(steps) >= STEPS_LIMIT) return value;
    return Math.min(Math.max(parts.kind === "float" ? Math.fround(value) : (steps * unit) / scale, least), most) || 0;
  };
}

function declaredOf(parts: Parts, tag?: string | number): Declared | undefined {
  const declared: Declared = { fields: [], struct: [{}, []], bytes: 0 };
  const add = (name: string, field: RecordField): void => {
    declared.struct[0][name] = 0;
    declared.struct[1].push(field);
    declared.bytes += bytesOf(name) + (field[0] ?? []).reduce<number>((most, one) => Math.max(most, bytesOf(one)), VALUE_BYTES) + 2;
  };
  if (tag !== undefined) add("type", [[tag], undefined, undefined]);
  for (const [name, type] of parts.fields ?? []) {
    const { kind, values, isOptional, preset } = type.parts;
    // A missing field with such a name must hide the inherited one.
    if (name in Object.prototype) return undefined;
    const inner = kind === "struct" ? declaredOf(type.parts) : undefined;
    const field = inner ? { kind, fields: inner.fields } : scalarOf(type.parts);
    if (!field || !name.isWellFormed()) {
      // Inputs that lack this field are still packed.
      if (isOptional && !preset) continue;
      return undefined;
    }
    // The engine makes no defaults of structs.
    const optional = (preset ? !inner : isOptional) || undefined;
    add(name, [kind === "bool" ? [false, true] : values, inner?.struct, optional && type.initial()]);
    declared.fields.push({ name, ...field, optional });
    declared.bytes += inner?.bytes ?? 0;
  }
  return declared;
}

function scalarOf(parts: Parts): Row | undefined {
  const { kind, values, isRounded } = parts;
  if (kind === "bool" || values?.every((value) => value.isWellFormed())) return { kind, values };
  if (!["int", "fixed", "angle", "float", "double"].includes(kind)) return undefined;
  const [least, most] = rangeOf(parts);
  const range = { ...(least > -FLOAT_MAX && { min: least }), ...(most < FLOAT_MAX && { max: most }) };
  return { kind: kind === "int" ? kind : "number", ...range, ...gridOf(parts), round: isRounded && (kind === "float" ? kind : "grid") };
}

function gridOf({ scale, bits }: Parts): { scale?: number; unit?: number } {
  return bits ? { scale: 2 ** bits, unit: 2 * Math.PI } : { scale };
}

function bytesOf(value: unknown): number {
  return engine.encode(JSON.stringify(value)).length;
}
