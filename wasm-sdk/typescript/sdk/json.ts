// Writes and reads the JSON that crosses the sandbox's boundary, so that no value changes on the way. What `JSON.stringify` would turn
// into `null` or `{}` is an error, and an integer that a number would round is read as its digits.

import { wrong } from "./arguments.ts";
import { engine } from "./host.ts";

/** How deep the node lets a payload be nested. */
const DEPTH_MAX = 127;

const { parse, stringify } = JSON;
const { toString: kindOf } = Object.prototype;

/** How the JSON of a value may differ from the value, besides lacking the fields that are undefined. */
interface Leeway {
  /** Whether fields that hold functions are left out. */
  dropsCode?: boolean;
  /** Whether it may be nested deeper than a payload. */
  isDeep?: boolean;
  /** Whether half of a surrogate pair becomes U+FFFD, as the backend needs it. */
  mendsText?: boolean;
}

export const STORED: Leeway = {};
export const SENT: Leeway = { dropsCode: true };
export const SAVED: Leeway = { dropsCode: true, isDeep: true };
const ASKED: Leeway = { isDeep: true, mendsText: true };

/** Returns the JSON of a value, or throws an error that names the field which JSON cannot hold. `what` names the value. */
export function toJson(what: string, value: unknown, leeway: Leeway = ASKED): string {
  const json = engine.stringify(value);
  return json === undefined || (leeway.mendsText && json.includes("\\ud")) ? examined(what, value, leeway) : json;
}

function examined(what: string, value: unknown, { dropsCode, isDeep, mendsText }: Leeway): string {
  /** The objects that are being written, the outermost first, and their keys. */
  const [holders, keys]: [unknown[], string[]] = [[], []];
  return stringify(value, function (this: unknown, key: string, item: unknown): unknown {
    while (holders.length > 0 && holders.at(-1) !== this) holders.pop();
    const depth = holders.length;
    keys[depth] = key;
    const kind = typeof item;
    if (kind === "string") return mendsText ? (item as string).toWellFormed() : item;
    if (item === null || kind === "boolean" || Number.isFinite(item) || (kind === "undefined" && depth > 0)) return item;
    if (kind === "function" && dropsCode && depth > 0 && !Array.isArray(this)) return undefined;
    const isPlain = kind === "object" && (Array.isArray(item) || kindOf.call(item) === "[object Object]");
    const isTooDeep = !isDeep && depth === DEPTH_MAX;
    if (isPlain && !isTooDeep && !holders.includes(item)) {
      holders.push(item);
      return item;
    }
    const step = (holder: unknown, at: number): string => (Array.isArray(holder) ? `[${keys[at + 1]}]` : `.${keys[at + 1]}`);
    const path = holders.map(step).join("").replace(/^\./, "").slice(0, 200).toWellFormed();
    const place = depth === 0 ? what : `\`${path}\` in ${what}`;
    if (isPlain) throw new TypeError(`${place} ${isTooDeep ? `is nested deeper than ${DEPTH_MAX} levels` : "contains itself"}`);
    const error = wrong(place, "JSON", item);
    const remedy = item instanceof Map ? ". Write Object.fromEntries(map) or [...map]" : item instanceof Set ? ". Write [...set]" : "";
    error.message += `${remedy} (upgrade step "values")`;
    throw error;
  });
}

/** While `fromJson` runs, whether the text has an integer of at least 2^53. */
let hasLargeInteger: boolean | undefined;

/** Parses JSON. An integer that no number prints as is returned as the string of its digits. */
export function fromJson<V = unknown>(json: string): V {
  hasLargeInteger = false;
  try {
    const value = parse(json);
    return hasLargeInteger ? parse(json, keepDigits) : value;
  } finally {
    hasLargeInteger = undefined;
  }
}

/** Takes the engine's notice of a large integer. Returns false if the script itself is parsing. */
export function noteLargeInteger(): boolean {
  if (hasLargeInteger !== undefined) hasLargeInteger = true;
  return hasLargeInteger === true;
}

function keepDigits(_key: string, value: unknown, context?: { source?: string }): unknown {
  const digits = context?.source ?? "";
  return typeof value === "number" && Math.abs(value) >= 2 ** 53 && /^-?\d+$/.test(digits) && String(value) !== digits ? digits : value;
}
