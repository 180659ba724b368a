// Checks whether a default or an input fits a schema type, and describes the valid values for error messages. Pages import this too.

import type { Parts, Type } from "./schema.ts";

export const WORD_MAX = 2 ** 31 - 1;
export const FLOAT_MAX = 3.4028234663852886e38;

/** A validator: a predicate, and a description of the values that it accepts. */
export type Fit<V = unknown> = [fits: (value: V) => boolean, wanted: string];

/** Returns the validator of a boolean, number, text or enum type. `lengthMax` limits a text that has no `max()`. */
export function fitOf(parts: Parts, lengthMax = Infinity): Fit {
  const { kind, values = [], min, max } = parts;
  if (kind === "bool") return [(value) => typeof value === "boolean", "true or false"];
  if (kind === "enum") return [(value) => values.includes(value as string), `one of ${listed(values)}`];
  if (kind === "text") {
    const [fits, length] = lengthOf(parts, lengthMax, "characters");
    return [(value) => typeof value === "string" && fits(value.length), `a text${length}`];
  }
  const isWord = kind === "int" || kind === "fixed";
  const [least, most] = rangeOf(parts);
  const range = isWord || kind === "float" || min !== undefined || max !== undefined ? ` from ${least} to ${most}` : "";
  if (kind === "int") {
    return [(value) => typeof value === "number" && (value | 0) === value && value >= least && value <= most, `a whole number${range}`];
  }
  return [(value) => typeof value === "number" && value >= least && value <= most, range ? `a number${range}` : "a finite number"];
}

/** Returns the minimum and the maximum value of a number type. */
export function rangeOf({ kind, scale = 1, min, max }: Parts): [least: number, most: number] {
  const isWord = kind === "int" || kind === "fixed";
  const limit = isWord ? WORD_MAX / scale : kind === "float" ? FLOAT_MAX : Number.MAX_VALUE;
  return [Math.max(min ?? -Infinity, isWord ? ~WORD_MAX / scale : -limit), Math.min(max ?? Infinity, limit)];
}

/**
 * Returns the validator for the length of a text, of bytes or of a collection. Its description is written to follow a noun, as in "a text
 * of up to 8 characters".
 */
export function lengthOf({ min = 0, max }: Parts, lengthMax: number, unit: string): Fit<number> {
  const most = max ?? Math.max(lengthMax, min);
  const words = most < Infinity ? ` of ${min > 0 ? `${min} to` : "up to"} ${most} ${unit}` : min > 0 ? ` of ${min} or more ${unit}` : "";
  return [(length) => length >= min && length <= most, words];
}

export function listed(names: readonly string[]): string {
  return names.map((name) => JSON.stringify(name)).join(", ");
}

/** Returns a function that makes a fresh copy of `value`, so no two rows share a part of it. Throws if it does not fit the type. */
export function makerOf(type: Type, value: unknown, where = "the default"): () => unknown {
  const { kind, fields, item, key, isOptional } = type.parts;
  const need = (holds: boolean, wanted: string): void => {
    if (!holds) throw new TypeError(`${where} must be ${wanted}`);
  };
  const needSized = (isKind: boolean, noun: string): void => {
    const [fits, length] = lengthOf(type.parts, Infinity, kind === "bytes" ? "bytes" : "items");
    need(isKind && fits((value as Set<unknown>).size ?? (value as unknown[]).length), noun + length);
  };
  if (value === undefined && isOptional) return () => undefined;
  if (fields) {
    const makers = givenFields(type, value, where).map(([name, field, one]) => [name, makerOf(field, one, `${name} of ${where}`)] as const);
    return () => type.create(Object.fromEntries(makers.map(([name, make]) => [name, make()])));
  }
  if (kind === "bytes") {
    needSized(value instanceof Uint8Array, "a Uint8Array");
    const bytes = Uint8Array.from(value as Uint8Array);
    return () => bytes.slice();
  }
  if (item && kind === "map") {
    needSized(value instanceof Map, "a Map");
    const [fits, wanted] = fitOf(key === "text" ? { kind: "text" } : { kind: "int", min: key === "seat" ? 0 : undefined });
    const rows = [...(value as Map<unknown, unknown>)].map(([at, row]) => [at, makerOf(item, row, `a row of ${where}`)] as const);
    for (const [at] of rows) need(fits(at), `a Map of which each key is ${wanted}`);
    return () => new Map(rows.map(([at, make]) => [at, make()]));
  }
  if (item) {
    needSized(kind === "set" ? value instanceof Set : Array.isArray(value), kind === "set" ? "a Set" : "an array");
    const makers = Array.from(value as unknown[], (one) => makerOf(item, one, `an item of ${where}`));
    const list = (): unknown[] => makers.map((make) => make());
    return kind === "set" ? () => new Set(list()) : list;
  }
  if (kind === "local") need(Object(value) !== value, "no object, which rows would share: write t.local(() => …)");
  else if (kind === "tagged") need(false, "left out, since t.tagged has no default");
  else {
    const [fits, wanted] = fitOf(type.parts);
    need(fits(value), wanted);
  }
  return () => value;
}

/** Returns the fields of a struct type that `given` sets, each with its type and value. Throws for a field that the struct lacks. */
export function givenFields({ parts }: Type, given: unknown, where: string): [name: string, type: Type, value: unknown][] {
  if (typeof given !== "object" || given === null || Array.isArray(given)) throw new TypeError(`${where} must be an object`);
  const types = new Map(parts.fields);
  return Object.entries(given).flatMap(([name, value]) => {
    const type = types.get(name);
    if (!type) throw new TypeError(`${where} has ${name}, which is no field of its struct`);
    return value === undefined && !type.parts.isOptional ? [] : [[name, type, value] as [string, Type, unknown]];
  });
}
