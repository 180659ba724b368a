// Implements `Row.step`, which runs a step function on a row rounded as its client sees it, and rounds what the function has changed. The
// other numbers get their exact values back. Pages import this file too, and the client's `roundField` rounds the same way. In a match,
// engine/rounding.c does most of the work.

import { FLOAT_MAX } from "./fitting.ts";
import { type Loss, lose, observed, stepped } from "./losses.ts";
import type { Parts, Row, Type } from "./schema.ts";

/** Rounds a number, or the numbers in an object in place. */
export type Round = (value: never) => unknown;
export type Step = (row: never, input: unknown, change: (row: unknown, input: unknown) => unknown) => unknown;

/** How to round one part of a row. A struct has `names` and a nested plan for each. A list or map has one nested plan for all items. */
export interface Plan extends Loss {
  /** The rounding function if this part of the row is a number, and otherwise undefined. */
  round: ((value: unknown) => unknown) | undefined;
  /** The `scale` of a `t.int` or `t.fixed`, for a quick test of whether a value is already rounded. NaN for other types. */
  words: number;
  names: string[] | undefined;
  plans: Plan[];
}

/** The exact and the rounded value of a number that needed rounding when the step began. */
class Inexact {
  constructor(
    readonly exact: number,
    readonly rounded: number,
  ) {}
}

/** What a part of a row held when the step began: a number, an `Inexact`, or a collection of these by field, index or key. */
export type Held = number | Inexact | Held[] | Map<unknown, Held> | undefined;

const { floor, fround } = Math;

export function stepOf(plan: Plan): Step {
  return (row, input, change) => {
    const held = hold(plan, row);
    stepped.steps += 1;
    stepped.row = row;
    const result = stepped.suspect === row ? observed(row, input, change) : change(row, input);
    release(plan, row, held);
    stepped.row = undefined;
    return result;
  };
}

export function planOf(parts: Parts, name: string): Plan {
  const { kind, fields, item, scale = 1, bits } = parts;
  const inner = fields?.filter(([, type]) => type.round);
  const plans = inner?.map(([field, type]) => planOf(type.parts, name ? `${name}.${field}` : field));
  return {
    name,
    scale: kind === "float" ? 0 : bits ? 2 ** bits / (2 * Math.PI) : scale,
    round: fields || item ? undefined : (roundOf(parts) as Plan["round"]),
    words: kind === "int" || kind === "fixed" ? scale : Number.NaN,
    names: inner?.map(([field]) => field),
    plans: plans ?? (item ? [planOf(item.parts, `${name}[]`)] : []),
  };
}

/** Before a step, rounds the numbers under one key of a struct or a map. Returns their previous values, for `releaseAt`. */
export function holdAt(plan: Plan, holder: Row | Map<unknown, unknown>, key: unknown): Held {
  const had = holdOne(plan, holder instanceof Map ? holder.get(key) : holder[key as string]);
  if (had === 0) put(holder, key, had);
  else if (had instanceof Inexact) put(holder, key, had.rounded);
  return had;
}

/** After a step, rounds the numbers under `key` that it changed, and restores the others' exact values. `had` comes from `holdAt`. */
export function releaseAt(plan: Plan, holder: Row | Map<unknown, unknown>, key: unknown, had: Held): void {
  const value = holder instanceof Map ? holder.get(key) : holder[key as string];
  const kept = releaseOne(plan, value, had);
  if (value !== undefined && kept !== value) put(holder, key, kept);
}

/** Before a step, rounds the numbers in an object in place. Returns their previous values, for `release`. */
export function hold(plan: Plan, object: unknown): Held {
  if (typeof object !== "object" || object === null) return undefined;
  const names = plan.names;
  const plans = plan.plans;
  if (names === undefined) return holdItems(plans[0], object);
  const held: Held[] = [];
  for (let at = 0, count = names.length; at < count; at++) {
    const value = (object as Row)[names[at]];
    const words = plans[at].words;
    // Most numbers are rounded already, and this test needs no call.
    if (typeof value === "number" && ((value * words) | 0) / words === value) {
      held[at] = value;
      // A client has no -0, for which `Math.atan2` gives another angle.
      if (value === 0) (object as Row)[names[at]] = 0;
      continue;
    }
    const had = holdOne(plans[at], value);
    held[at] = had;
    if (had === 0) (object as Row)[names[at]] = had;
    else if (had !== value && had instanceof Inexact) (object as Row)[names[at]] = had.rounded;
  }
  return held;
}

function holdOne(plan: Plan, value: unknown): Held {
  if (plan.round === undefined) return hold(plan, value);
  if (typeof value !== "number" || value - value !== 0) return undefined;
  const rounded = plan.round(value) as number;
  return rounded === value ? rounded : new Inexact(value, rounded);
}

function holdItems(plan: Plan, all: object): Held {
  if (!Array.isArray(all) && !(all instanceof Map)) return undefined;
  const held = new Map<unknown, Held>();
  all.forEach((item: unknown, key: unknown) => {
    const had = holdOne(plan, item);
    held.set(isObject(item) ? item : key, had);
    if (had === 0) put(all, key, had);
    else if (had instanceof Inexact) put(all, key, had.rounded);
  });
  return held;
}

/** After a step, rounds the object's numbers that it changed, and restores the others' exact values. `held` comes from `hold`. */
export function release(plan: Plan, object: unknown, held: Held): void {
  if (typeof object !== "object" || object === null) return;
  const names = plan.names;
  const plans = plan.plans;
  if (names === undefined) {
    releaseItems(plans[0], object, held as Map<unknown, Held> | undefined);
    return;
  }
  const all = (held ?? []) as Held[];
  for (let at = 0, count = names.length; at < count; at++) {
    const value = (object as Row)[names[at]];
    const had = all[at];
    if (value === had) continue;
    const words = plans[at].words;
    if (typeof had === "number" && typeof value === "number" && ((value * words) | 0) / words === value) continue;
    const kept = releaseOne(plans[at], value, had, object, names[at]);
    if (kept !== value) (object as Row)[names[at]] = kept;
  }
}

/** Returns the value to keep after a step: the rounded `value` if the step has changed it, and otherwise the exact value from before. */
function releaseOne(plan: Plan, value: unknown, had: Held, holder?: object, key?: string): unknown {
  const round = plan.round;
  if (round === undefined) {
    release(plan, value, had);
    return value;
  }
  const rounded = round(value);
  if (typeof had !== "object") {
    if (rounded === had && rounded !== value) lose(plan, "within", value as number, had as number, holder, key);
    return rounded;
  }
  const { exact, rounded: before } = had as Inexact;
  if (rounded !== before) lose(plan, "between", exact, before);
  else if (rounded !== value) lose(plan, "within", value as number, before, holder, key);
  return rounded === before ? exact : rounded;
}

/**
 * Does what `release` does for the items of a list or a map. An object is matched with its earlier values by identity, wherever the step
 * has moved it. A copy is treated as new.
 */
function releaseItems(plan: Plan, all: object, held: Map<unknown, Held> | undefined): void {
  if (!Array.isArray(all) && !(all instanceof Map)) return;
  all.forEach((item: unknown, key: unknown) => {
    const kept = releaseOne(plan, item, held?.get(isObject(item) ? item : key));
    if (kept !== item) put(all, key, kept);
  });
}

function isObject(value: unknown): boolean {
  return typeof value === "object" && value !== null;
}

function put(all: Row | unknown[] | Map<unknown, unknown>, key: unknown, value: unknown): void {
  if (all instanceof Map) all.set(key, value);
  else (all as Row)[key as string] = value;
}

/**
 * Returns the function that rounds values of this type, or undefined if they need no rounding. It leaves what the type cannot hold
 * unchanged, so that the next sync reports them to the author.
 */
export function roundOf({ kind, scale = 1, bits = 0, fields = [], item, isViewers }: Parts): Round | undefined {
  if (kind === "int" || kind === "fixed") {
    return (value: number) => {
      if (typeof value !== "number" || value - value !== 0) return value;
      const word = floor(value * scale + 0.5);
      return (word | 0) === word ? word / scale : value;
    };
  }
  if (kind === "angle") {
    const [toWord, toValue, mask] = [2 ** bits / (2 * Math.PI), (2 * Math.PI) / 2 ** bits, 2 ** bits - 1];
    return (value: number) => (typeof value !== "number" || value - value !== 0 ? value : (floor(value * toWord + 0.5) & mask) * toValue);
  }
  if (kind === "float") {
    return (value: number) => {
      if (typeof value !== "number" || value - value !== 0) return value;
      return Math.abs(value) > FLOAT_MAX ? value : fround(value);
    };
  }
  if (kind === "struct") return roundOfStruct(fields.filter(([, type]) => type.round));
  const round = item?.round;
  if (!round || isViewers || kind === "set") return undefined;
  return (all: unknown) => {
    if (Array.isArray(all)) for (let at = 0; at < all.length; at++) all[at] = round(all[at] as never);
    else if (all instanceof Map) for (const [key, value] of all) all.set(key, round(value as never));
    return all;
  };
}

function roundOfStruct(fields: [string, Type][]): Round | undefined {
  if (fields.length === 0) return undefined;
  const [names, rounds] = [fields.map(([name]) => name), fields.map(([, type]) => type.round as Round)];
  return (row: Row) => {
    if (typeof row !== "object" || row === null) return row;
    for (let at = 0; at < names.length; at++) {
      const value = row[names[at] as string];
      const rounded = (rounds[at] as Round)(value as never);
      if (rounded !== value) row[names[at] as string] = rounded;
    }
    return row;
  };
}
