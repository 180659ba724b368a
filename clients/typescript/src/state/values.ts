// Plain values of a state: objects, maps, lists and what is in them. A name such as `__proto__` or `constructor` is a field like any other.

import type { Path } from "./schema.js";

export type Struct = Record<string, unknown>;

export function isStruct(value: unknown): value is Struct {
  return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

export function has(struct: Struct, name: string): boolean {
  // biome-ignore lint/suspicious/noPrototypeBuiltins: Safari has `Object.hasOwn` only from 15.4 on.
  return Object.prototype.hasOwnProperty.call(struct, name);
}

export function put(struct: Struct, name: string, value: unknown): void {
  if (name === "__proto__") Object.defineProperty(struct, name, { value, writable: true, enumerable: true, configurable: true });
  else struct[name] = value;
}

export function readPath(value: unknown, path: Path): unknown {
  for (const name of path) value = isStruct(value) && has(value, name) ? value[name] : undefined;
  return value;
}

/** Sets the value at a path that is not empty, and makes the structs on the way. */
export function writePath(row: unknown, path: Path, value: unknown): void {
  let struct = row as Struct;
  const last = path.length - 1;
  for (let at = 0; at < last; at++) {
    const name = path[at] as string;
    if (!has(struct, name) || !isStruct(struct[name])) put(struct, name, {});
    struct = struct[name] as Struct;
  }
  put(struct, path[last] as string, value);
}

export function deletePath(row: unknown, path: Path): void {
  const struct = readPath(row, path.slice(0, -1));
  if (isStruct(struct)) delete struct[path[path.length - 1] as string];
}

/** Makes `into` equal to `from` in place, with structs of its own. Both share their maps, lists and bytes afterwards. */
export function assignStructs(into: Struct, from: Struct): Struct {
  for (const name in into) if (!has(from, name)) delete into[name];
  for (const name in from) {
    const value = from[name];
    const own = has(into, name) && into[name];
    put(into, name, isStruct(value) ? assignStructs(isStruct(own) ? own : {}, value) : value);
  }
  return into;
}

/** Makes `into` equal to `from` in place, with structs, maps and lists of its own. Returns it, or a new value if the two are not of a kind. */
export function assignAll<T>(into: T, from: unknown): T {
  if (from instanceof Map) {
    const map = into instanceof Map ? into : new Map();
    for (const key of map.keys()) if (!from.has(key)) map.delete(key);
    for (const [key, row] of from) map.set(key, assignAll(map.get(key), row));
    return map as T;
  }
  if (from instanceof Set) {
    const set = into instanceof Set ? into : new Set();
    for (const key of set) if (!from.has(key)) set.delete(key);
    for (const key of from) set.add(key);
    return set as T;
  }
  if (Array.isArray(from)) {
    const list: unknown[] = Array.isArray(into) ? into : [];
    list.length = from.length;
    for (let at = 0; at < from.length; at++) list[at] = assignAll(list[at], from[at]);
    return list as T;
  }
  if (!isStruct(from)) return from as T;
  const struct: Struct = isStruct(into) ? into : {};
  for (const name in struct) if (!has(from, name)) delete struct[name];
  for (const name in from) put(struct, name, assignAll(has(struct, name) ? struct[name] : undefined, from[name]));
  return struct as T;
}

/** Compares structs and bytes by their contents, and maps and lists by their identity. */
export function isSame(one: unknown, other: unknown): boolean {
  if (Object.is(one, other)) return true;
  if (one instanceof Uint8Array && other instanceof Uint8Array) {
    return one.length === other.length && one.every((byte, index) => byte === other[index]);
  }
  if (!isStruct(one) || !isStruct(other)) return false;
  const names = Object.keys(one);
  return names.length === Object.keys(other).length && names.every((name) => has(other, name) && isSame(one[name], other[name]));
}

/** Returns a deep copy that shares with `before`, an earlier copy, every part that has not changed: `before` itself if none has. */
export function snapshot<T>(value: T, before?: unknown): T {
  if (typeof value !== "object" || value === null) return value;
  if (value instanceof Uint8Array) return (isSame(value, before) ? before : value.slice()) as T;
  if (Array.isArray(value)) {
    const old = Array.isArray(before) ? before : undefined;
    const items = value.map((item, index) => snapshot(item, old?.[index]));
    return (old && areSame(items, old) ? old : items) as T;
  }
  if (value instanceof Map) {
    const old = before instanceof Map ? before : undefined;
    const map = new Map();
    for (const [key, item] of value) map.set(key, snapshot(item, old?.get(key)));
    return (
      old && areSame(Array.from(map.values()), Array.from(old.values())) && areSame(Array.from(map.keys()), Array.from(old.keys()))
        ? old
        : map
    ) as T;
  }
  if (value instanceof Set) return (before instanceof Set && areSame(Array.from(value), Array.from(before)) ? before : new Set(value)) as T;
  if (!isStruct(value)) return value;
  const old = isStruct(before) ? before : undefined;
  const struct: Struct = {};
  for (const name in value) put(struct, name, snapshot(value[name], old && has(old, name) ? old[name] : undefined));
  return (old && areSame(Object.values(struct), Object.values(old)) && areSame(Object.keys(struct), Object.keys(old)) ? old : struct) as T;
}

function areSame(one: readonly unknown[], other: readonly unknown[]): boolean {
  return one.length === other.length && one.every((item, index) => Object.is(item, other[index]));
}
