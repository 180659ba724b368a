// Validates authors' arguments to awaited requests and commits. The checks throw synchronously, so errors point to the author's line.

import { inspect } from "./inspect.ts";

/** Validates an argument, and returns it in the form that the node expects. `what` names the argument in the error. */
export type Check<V> = (what: string, value: unknown) => V;

export function wrong(what: string, wanted: string, value: unknown): TypeError {
  const given = value instanceof Promise ? "a promise: is an `await` missing?" : inspect(value).slice(0, 80);
  return new TypeError(`${what} must be ${wanted}, not ${given}`);
}

export function text(what: string, value: unknown): string {
  if (typeof value === "string") return value;
  throw wrong(what, "a string", value);
}

export function texts(what: string, value: unknown): string[] {
  if (Array.isArray(value) && value.every((item) => typeof item === "string")) return value;
  throw wrong(what, "an array of strings", value);
}

export function flag(what: string, value: unknown): boolean {
  if (typeof value === "boolean") return value;
  throw wrong(what, "true or false", value);
}

export function whole(what: string, value: unknown): number {
  if (Number.isSafeInteger(value)) return value as number;
  throw wrong(what, "a whole number within ±(2^53 - 1)", value);
}

export function natural(what: string, value: unknown): number {
  if (Number.isSafeInteger(value) && (value as number) >= 0) return value as number;
  throw wrong(what, "a whole number from 0", value);
}

/**
 * Validates an owner: a string, or null for data that all players share. `undefined` is refused, because it is nearly always a missing
 * player, and would select the shared data.
 */
export function ownerOf(what: string, value: unknown): string | null {
  if (typeof value === "string" || value === null) return value;
  throw wrong(what, "a string, or null for the namespace's own", value);
}

export function oneOf(...choices: string[]): Check<string> {
  return (what, value) => {
    if (choices.includes(value as string)) return value as string;
    throw wrong(what, choices.map((choice) => `"${choice}"`).join(" or "), value);
  };
}

/** Accepts any value. It is used for the author's own data, which `toJson` validates later. */
export function any(_what: string, value: unknown): unknown {
  return value;
}

/**
 * Validates an options object, and returns the options that are set. An option that is not in `checks` is refused, so that a typo cannot
 * silently drop a condition.
 */
export function optionsOf<O>(method: string, given: unknown, checks: { [K in keyof O]: Check<O[K]> }): Partial<O> {
  const options: Partial<O> = {};
  if (given === undefined) return options;
  if (typeof given !== "object" || given === null) throw wrong(`the options of ${method}`, "an object", given);
  for (const key in given) {
    if (!Object.hasOwn(checks, key)) throw new TypeError(`${method} has no option \`${key}\`, only ${Object.keys(checks).join(", ")}`);
    const value = (given as O)[key as keyof O];
    if (value !== undefined) options[key as keyof O] = checks[key as keyof O](`\`${key}\` of ${method}`, value);
  }
  return options;
}
