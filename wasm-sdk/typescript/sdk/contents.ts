// Reads the contents of objects without running their getters or proxy traps.

import { OWNER } from "./arrows.ts";
import { engine } from "./host.ts";

// The language has no test for a proxy, and a copy of one would lack its traps.
export const { isProxy } = engine;

/** The longest typed array that is searched for extra properties. Listing its keys creates a string for each index. */
const VIEW_SEARCHED_MAX = 256;

/** An object's own keys, without the indices of a typed array. */
export function propertiesOf(object: object): (string | symbol)[] {
  const length = ArrayBuffer.isView(object) && !(object instanceof DataView) ? (object as Uint8Array).length : 0;
  return length > VIEW_SEARCHED_MAX ? [] : Reflect.ownKeys(object).slice(length);
}

/**
 * Returns an object's keys and values, alternating in one flat list: the entries of a collection first, then the properties. An accessor's
 * value is its getter.
 */
export function contentsOf(object: object): unknown[] {
  const contents: unknown[] = [];
  if (isProxy(object)) return contents;
  const prototype = Object.getPrototypeOf(object);
  if (ArrayBuffer.isView(object)) contents.push("buffer", object.buffer);
  try {
    if (prototype === ArrayBuffer.prototype) return ["bytes", new Uint8Array(object as ArrayBuffer).toBase64()];
    if (object instanceof Date) contents.push("time", Date.prototype.getTime.call(object));
    if (object instanceof Map) for (const [key, value] of Map.prototype.entries.call(object)) contents.push(key, value);
    if (object instanceof Set) for (const value of Set.prototype.values.call(object)) contents.push(contents.length / 2, value);
  } catch {
    // It only has the prototype, or is detached.
  }
  for (const key of propertiesOf(object)) {
    const { value, get } = Reflect.getOwnPropertyDescriptor(object, key) as PropertyDescriptor;
    contents.push(key, get ?? value);
  }
  return contents;
}

/** How many entries a collection has, or how many keys a plain object; 0 for anything else. */
export function entriesIn(object: object): number {
  const prototype = !isProxy(object) && Object.getPrototypeOf(object);
  if (prototype === Object.prototype) return Reflect.ownKeys(object).length;
  try {
    return prototype === Map.prototype || prototype === Set.prototype ? Reflect.get(prototype, "size", object) : 0;
  } catch {
    // It only has the prototype.
    return 0;
  }
}

/**
 * Returns the objects that are reachable from `roots`, including the roots, and adds them to `seen`. The search stops at objects that are
 * already in `seen` or for which `isEnd` is true.
 */
export function reachable(roots: unknown[], seen: Set<unknown>, isEnd: (object: object) => boolean): object[] {
  const found: object[] = [];
  const visit = (held: unknown): void => {
    const isHolder = typeof held === "function" ? Object.hasOwn(held, OWNER) : typeof held === "object" && held !== null;
    if (!isHolder || seen.has(held) || held instanceof ArrayBuffer || isEnd(held as object)) return;
    seen.add(held);
    found.push(held as object);
  };
  roots.forEach(visit);
  for (const object of found) contentsOf(object).forEach(visit);
  return found;
}

/** How many steps of a long path are shown at its beginning, and how many at its end. */
const STEPS_SHOWN = 8;

/**
 * Returns the shortest path from `root` to `wanted`, such as `.rooms[3].door`, that passes through none of `avoided`. `savedAs` maps some
 * objects to the data that is saved in their place.
 */
export function pathTo(root: unknown, wanted: unknown, avoided: object[], savedAs?: Map<unknown, unknown>): string {
  const steps = new Map<unknown, [holder: unknown, step: string]>([[root, [undefined, ""]]]);
  for (const [holder] of steps) {
    if (steps.has(wanted)) break;
    const isHolder = typeof holder === "function" ? Object.hasOwn(holder, OWNER) : typeof holder === "object" && holder !== null;
    if (!isHolder || avoided.includes(holder as object)) continue;
    if (savedAs?.has(holder)) {
      if (!steps.has(savedAs.get(holder))) steps.set(savedAs.get(holder), [holder, ".<saved>"]);
      continue;
    }
    const contents = contentsOf(holder as object);
    for (let at = 0; at < contents.length; at++) {
      const held = contents[at];
      if (steps.has(held) || (Object(held) !== held && typeof held !== "symbol")) continue;
      steps.set(held, [holder, at % 2 ? stepOf(holder as object, contents[at - 1], (at - 1) / 2) : `.keys()[${at / 2}]`]);
    }
  }
  const path: string[] = [];
  for (let step = steps.get(wanted); step?.[0]; step = steps.get(step[0])) path.push(step[1]);
  path.reverse();
  if (path.length > 2 * STEPS_SHOWN) path.splice(STEPS_SHOWN, path.length - 2 * STEPS_SHOWN, "…");
  return path.join("");
}

function stepOf(holder: object, key: unknown, place: number): string {
  const isEntry = place < sizeOf(holder);
  if (isEntry && (holder instanceof Set || Object(key) === key)) return `.values()[${place}]`;
  const text = typeof key === "string" ? JSON.stringify(key.slice(0, 40)) : String(key);
  if (isEntry) return `.get(${text})`;
  if (typeof key === "string" && /^[A-Za-z_$][\w$]{0,39}$/.test(key)) return `.${key}`;
  return `[${text.replace(/^"(\d+)"$/, "$1")}]`;
}

function sizeOf(holder: object): number {
  return holder instanceof Map || holder instanceof Set ? holder.size : 0;
}
