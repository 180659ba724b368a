// Converts a match's label to the form that the node takes. Its texts often come from players, so the limits are checked here, where the
// script can catch the error.

import { engine } from "./host.ts";
import { inspect } from "./inspect.ts";
import type { Context } from "./rookery.d.ts";

const KEYS_MAX = 16;
const BYTES_MAX = 256;

/** Validates a label, and returns its names and values as strings, alternating in one flat list. */
export function labelTexts(label: Parameters<Context["setLabel"]>[0]): string[] {
  const pairs = Array.isArray(label) || label instanceof Map ? [...label] : Object.entries(label);
  if (pairs.length > KEYS_MAX) throw new RangeError(`a label has at most ${KEYS_MAX} keys, not ${pairs.length}`);
  return pairs.flatMap(([key, value]) => [textOf("a key", key), textOf(`\`${key}\``, value)]);
}

function textOf(what: string, value: unknown): string {
  if (typeof value === "boolean" || Number.isFinite(value)) return String(value);
  if (typeof value !== "string")
    throw new TypeError(`${what} of a label must be a string, a finite number or a boolean, not ${inspect(value).slice(0, 80)}`);
  const bytes = engine.encode(value).length;
  if (bytes > BYTES_MAX) throw new RangeError(`${what} of a label has at most ${BYTES_MAX} bytes, not ${bytes}`);
  return value;
}
