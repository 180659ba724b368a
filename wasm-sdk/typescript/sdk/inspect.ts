// Formats values as readable text, for the log and for the messages of tests.

import { stackOf } from "./origins.ts";

const DEPTH_MAX = 6;
const ITEMS_MAX = 100;

export function inspect(value: unknown, within: object[] = []): string {
  if (typeof value === "string") return JSON.stringify(value);
  if (typeof value === "bigint") return `${value}n`;
  if (typeof value === "function") return `[function ${value.name}]`;
  if (typeof value !== "object" || value === null || value instanceof RegExp) return String(value);
  if (value instanceof Error) {
    const hasCause = value.cause !== undefined && within.length < DEPTH_MAX && !within.includes(value);
    return withStack(value) + (hasCause ? `\n  caused by ${inspect(value.cause, [...within, value])}` : "");
  }
  if (value instanceof Date) return value.toJSON() ?? "Invalid Date";
  if (within.includes(value)) return "[circular]";
  if (within.length >= DEPTH_MAX) return "…";
  const inner = (item: unknown): string => inspect(item, [...within, value]);
  const kind = Object.getPrototypeOf(value)?.constructor?.name;
  const prefix = !kind || kind === "Object" || kind === "Array" ? "" : `${kind} `;
  if (value instanceof Map) return `${prefix}{${some(value, ([key, item]) => `${inner(key)} => ${inner(item)}`)}}`;
  const isList = Array.isArray(value) || value instanceof Set || (ArrayBuffer.isView(value) && Symbol.iterator in value);
  if (isList) return `${prefix}[${some(value as Iterable<unknown>, inner)}]`;
  return `${prefix}{${some(Object.entries(value), ([key, item]) => `${key}: ${inner(item)}`)}}`;
}

function some<I>(items: Iterable<I>, show: (item: I) => string): string {
  const shown: string[] = [];
  for (const item of items) {
    if (shown.length === ITEMS_MAX) return `${shown.join(", ")}, …`;
    shown.push(show(item));
  }
  return shown.join(", ");
}

/** Formats an error with its stack trace, without the SDK's frames and native frames. */
function withStack(error: Error): string {
  const frames = stackOf(error).split("\n");
  return [String(error), ...frames.filter((frame) => frame && !frame.includes("(rookery:") && !frame.endsWith("(native)"))].join("\n");
}
