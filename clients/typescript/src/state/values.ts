// Helpers to read, write, copy and compare a state's values: objects, maps, lists and their contents. A name such as `__proto__` or
// `constructor` is an ordinary field. A function that changes a value returns it, or a copy if it was frozen, as in `edits.ts`.

import { drop, dropKey, identityOf, put, putKey, putOwn, successorOf } from "./edits.js";
import type { Path } from "./schema.js";
import type { Key } from "./types.js";

export type Struct = Record<string, unknown>;

export function isStruct(value: unknown): value is Struct {
  return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}

export function has(struct: Struct, name: string): boolean {
  // biome-ignore lint/suspicious/noPrototypeBuiltins: Safari has `Object.hasOwn` only from 15.4 on.
  return Object.prototype.hasOwnProperty.call(struct, name);
}

export function isCollection(value: unknown): value is Map<Key, unknown> | Set<Key> | unknown[] {
  return value instanceof Map || value instanceof Set || Array.isArray(value);
}

export function readPath(value: unknown, path: Path): unknown {
  for (const name of path) value = isStruct(value) && has(value, name) ? value[name] : undefined;
  return value;
}

/** A faster `readPath` for a known struct. Inherited properties are never plain values, so most fields need no own-property check. */
export function readLeaf(row: Struct, path: Path): unknown {
  const value = row[path[0] as string];
  return path.length === 1 && isPlain(value) ? value : readPath(row, path);
}

function isPlain(value: unknown): boolean {
  return typeof value !== "object" && typeof value !== "function";
}

/** Sets the value at a non-empty path, and creates any missing structs along it. */
export function writePath(row: unknown, path: Path, value: unknown, at = 0): Struct {
  const struct = row as Struct;
  const name = path[at] as string;
  if (at === path.length - 1) return put(struct, name, value);
  const inner = has(struct, name) && struct[name];
  const written = writePath(isStruct(inner) ? inner : {}, path, value, at + 1);
  return written === inner ? struct : put(struct, name, written);
}

export function deletePath(row: unknown, path: Path): unknown {
  const above = path.slice(0, -1);
  const struct = readPath(row, above);
  if (!isStruct(struct)) return row;
  const rest = drop(struct, path[above.length] as string);
  return above.length ? writePath(row, above, rest) : rest;
}

/** Copies a struct and its nested structs. Maps, lists and bytes are shared with the original. */
export function copyStructs(from: Struct): Struct {
  const copy = { ...from };
  for (const name in copy) {
    const value = copy[name];
    if (isStruct(value)) putOwn(copy, name, copyStructs(value));
  }
  return copy;
}

/** Makes `into` equal to `from` in place, copying nested structs. Maps, lists and bytes are shared, unless `copy` is given to copy them. */
export function assignStructs(into: Struct, from: Struct, copy?: (value: unknown) => unknown): Struct {
  return assignFields(into, from, (own, value) =>
    isStruct(value) ? assignStructs(isStruct(own) ? own : {}, value, copy) : copy ? copy(value) : value,
  );
}

/** Gives `into` exactly the fields of `from`. `assign` returns what a field gets for a value that is an object. */
function assignFields(into: Struct, from: Struct, assign: (own: unknown, value: unknown) => unknown): Struct {
  let surplus = 0;
  for (const name in from) {
    const value = from[name];
    into = put(into, name, typeof value === "object" ? assign(has(into, name) ? into[name] : undefined, value) : value);
    surplus -= 1;
  }
  for (const _ in into) surplus += 1;
  if (surplus) for (const name in into) if (!has(from, name)) into = drop(into, name);
  return into;
}

/** Makes `into` deeply equal to `from` in place, sharing no structs, maps or lists. Returns a new value if their kinds differ. */
export function assignAll<T>(into: T, from: unknown): T {
  if (from instanceof Map) {
    let map: Map<unknown, unknown> = into instanceof Map ? into : new Map();
    for (const key of map.keys()) if (!from.has(key)) map = dropKey(map, key);
    for (const [key, row] of from) map = putKey(map, key, assignAll(map.get(key), row));
    return map as T;
  }
  if (from instanceof Set) {
    let set: Set<unknown> = into instanceof Set ? into : new Set();
    for (const key of set) if (!from.has(key)) set = dropKey(set, key);
    for (const key of from) set = putKey(set, key);
    return set as T;
  }
  if (Array.isArray(from)) {
    let list = put<unknown[]>(Array.isArray(into) ? into : [], "length", from.length);
    for (let at = 0; at < from.length; at++) list = put(list, at, assignAll(list[at], from[at]));
    return list as T;
  }
  return (isStruct(from) ? assignFields(isStruct(into) ? into : {}, from, assignAll) : from) as T;
}

/** Replaces each frozen object in `value` with a copy that a step function can change. Skips fields for which `isUnread` is true. */
export function thaw<T>(value: T, isUnread?: (struct: Struct, name: string) => boolean): T {
  if (typeof value !== "object" || !(isStruct(value) || isCollection(value))) return value;
  const isOpen = Object.isExtensible(value) || (isStruct(value) && !Object.isFrozen(value));
  let own: object = isOpen ? value : successorOf(value);
  if (own instanceof Map) for (const [key, row] of own) own.set(key, thaw(row));
  else if (Array.isArray(own)) for (let at = 0; at < own.length; at++) own[at] = thaw(own[at]);
  else {
    const struct = own as Struct;
    for (const name in struct) if (!isUnread?.(struct, name) && !isPlain(struct[name])) own = put(own, name, thaw(struct[name]));
  }
  return own as T;
}

/** Compares structs and bytes by their contents, and maps and lists by their identity. */
export function isSame(one: unknown, other: unknown): boolean {
  if (Object.is(one, other)) return true;
  if (typeof one !== "object") return false;
  if (one instanceof Uint8Array && other instanceof Uint8Array) {
    return one.length === other.length && one.every((byte, index) => byte === other[index]);
  }
  if (!isStruct(one) || !isStruct(other)) return identityOf(one) === identityOf(other);
  let surplus = 0;
  for (const name in one) {
    const value = one[name];
    if (!isSame(value, other[name]) || ((value === undefined || !isPlain(value)) && !has(other, name))) return false;
    surplus -= 1;
  }
  for (const _ in other) surplus += 1;
  return !surplus;
}

/** Returns a deep copy that reuses every unchanged part of `before`, an earlier copy. If nothing has changed, returns `before` itself. */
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
  for (const name in value) putOwn(struct, name, snapshot(value[name], old && has(old, name) ? old[name] : undefined));
  return (old && areSame(Object.values(struct), Object.values(old)) && areSame(Object.keys(struct), Object.keys(old)) ? old : struct) as T;
}

function areSame(one: readonly unknown[], other: readonly unknown[]): boolean {
  return one.length === other.length && one.every((item, index) => Object.is(item, other[index]));
}
