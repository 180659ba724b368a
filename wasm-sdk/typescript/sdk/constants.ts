// Names the objects, functions and symbols that the script's top level holds, so that later versions can look them up. A name consists of
// the file, the variable, and the path of keys from there. With these names, a field that refers to a constant refers to it again after
// `load`.
//
// Everything is listed before the first match begins, with its contents at that time. So a save can tell whether the match has changed a
// constant, and all matches share the lists.

import { contentsOf, entriesIn, isProxy } from "./contents.ts";

/**
 * How a save names a top-level value: the index of its container's name among the save's names (-1 for a file), and its key in that
 * container. Items of lists also have a hash of their content.
 */
export type Name = [holder: number, key: string | number, hash?: number];

/** A package's or class's numeric property that the match changed, such as an id counter: its object's name index, key and value. */
export type Counter = [place: number, key: string, value: number];

/** The most keys and values of top-level objects to remember. That many take about 2 MiB, and half a second of top-level time. */
const CONTENTS_MAX = 200_000;

/** The most numeric properties of packages and classes that are watched for changes. Each save checks all of them. */
const COUNTERS_MAX = 1_000;

/** How many keys and values of an item its hash covers. */
const HASHED_MAX = 256;

const declared: [file: string, read: () => object][] = [];
/** The variables of each file, as an object. */
const files = new Map<string, object>();

// By number. They are flat, since the collector writes to each object, which then costs each match a page.
const numbers = new Map<unknown, number>();
const things: unknown[] = [];
const holders: number[] = [];
const keys: (string | number)[] = [];
/** Where each entry of `things` ends in `contents`. Its part begins where the previous ends, and is empty for an oversized object. */
const ends: number[] = [];
const contents: unknown[] = [];
const tooLarge = new Set<number>();
const hashes = new Map<number, number>();
/** The watched numeric properties, as a flat list of pairs: the object's index in `things`, and the key's index in `contents`. */
const counters: number[] = [];
let room = CONTENTS_MAX;

/** The `WeakMap`s and `WeakSet`s of the top level. */
export const weakOnes: { has(key: object): boolean }[] = [];

/** For each file, the positions of its classes' fields, as lines of the form `Class.field line:column`. */
const fieldPlaces: Record<string, string> = {};

/**
 * Registers a file's top-level variables, which `read` returns, and the positions of its classes' fields. The bundler appends a call of
 * this to each of the author's files.
 */
export function declare(file: string, read: () => object, fields?: string): void {
  declared.push([file, read]);
  if (fields) fieldPlaces[file] = fields;
}

/** Where a class, or one that it extends, declares a field: `match.ts:12:3`. */
export function placeOfField(kind: object, field: string): string | undefined {
  for (let one = kind; typeof one === "function"; one = Object.getPrototypeOf(one)) {
    const [file, start] = [Reflect.get(one, "fileName"), `${one.name}.${field} `];
    const line = fieldPlaces[file]?.split("\n").find((line) => line.startsWith(start));
    if (line) return `${file}:${line.slice(start.length)}`;
  }
}

/** Names everything that the files declared since the last call hold at their top level, breadth first, and remembers its contents. */
export function listTopLevel(): void {
  for (const [file, read] of declared.splice(0)) {
    try {
      files.set(file, read());
      add(files.get(file), -1, file);
    } catch {
      // A test has begun a match while files that import each other were still being evaluated.
      declare(file, read);
    }
  }
  for (let number = ends.length; number < things.length; number++) {
    const held = remembered(things[number]);
    if (!held) tooLarge.add(number);
    const isClass = typeof things[number] === "function";
    const hasCounters = held?.some((one) => typeof one === "number") && (isClass || held.some(isOfPackage));
    for (let at = 0; held && at < held.length; at += 2) {
      const key = held[at];
      const value = held[at + 1];
      if (hasCounters && isCounter(things[number], key, value) && counters.length < 2 * COUNTERS_MAX)
        counters.push(number, contents.length);
      contents.push(key, value);
      const hasIdentity = Object(value) === value || typeof value === "symbol";
      if (hasIdentity && (typeof key === "string" || Number.isFinite(key))) add(value, number, key as string | number);
    }
    ends.push(contents.length);
  }
}

function isOfPackage(one: unknown): boolean {
  return typeof one === "function" && !isProxy(one) && /(^|\/)node_modules\//.test(Reflect.get(one, "fileName"));
}

function isCounter(holder: unknown, key: unknown, value: unknown): boolean {
  return typeof value === "number" && typeof key === "string" && Object.getOwnPropertyDescriptor(holder, key)?.writable === true;
}

function add(thing: unknown, holder: number, key: string | number): void {
  if (numbers.has(thing)) return;
  numbers.set(thing, things.length);
  things.push(thing);
  holders.push(holder);
  keys.push(key);
  const prototype = typeof thing === "object" && !isProxy(thing as object) && Object.getPrototypeOf(thing);
  if (prototype === WeakMap.prototype || prototype === WeakSet.prototype) weakOnes.push(thing as WeakSet<object>);
}

/** Returns the keys and values of a top-level object, and charges them to `CONTENTS_MAX`. Undefined if they do not fit. */
function remembered(thing: unknown): unknown[] | undefined {
  if (typeof thing === "symbol") return [];
  if (thing === globalThis) return undefined;
  const size = thing instanceof ArrayBuffer ? Reflect.get(thing, "byteLength") / 4 : Array.isArray(thing) ? 2 * thing.length : 0;
  if (size > room / 2) return undefined;
  // Listing a dictionary would take megabytes.
  if (2 * entriesIn(thing as object) > room) return undefined;
  let held = contentsOf(thing as object);
  if (typeof thing === "function") held = held.filter((_, at) => isWorthNaming(thing, held[at - (at % 2)]));
  if (held.length > room) return undefined;
  room -= Math.max(size, held.length);
  return held;
}

/** Whether a function's property is worth listing. It skips what nearly all have: `name`, `length`, and a `prototype` without methods. */
function isWorthNaming(owner: object, key: unknown): boolean {
  if (key !== "prototype") return key !== "name" && key !== "length";
  return Reflect.ownKeys(Object(Reflect.get(owner, key))).length > 1;
}

function heldAtFirst(number: number): unknown[] {
  return contents.slice(ends[number - 1] ?? 0, ends[number]);
}

/** A map whose keys are all the objects, functions and symbols that the script's top level holds. */
export const topLevel: ReadonlyMap<unknown, number> = numbers;
export const isTopLevel = numbers.has.bind(numbers);

/** Whether a file of the author has a variable of this name at its top level. */
export function isVariable(name: string): boolean {
  return [...files.values()].some((variables) => Object.hasOwn(variables, name));
}

/** Returns the distinct values of the top-level variables of this name in the author's files. */
export function variablesNamed(name: string | number): unknown[] {
  const having = [...files.values()].filter((variables) => Object.hasOwn(variables, name));
  return [...new Set(having.map((variables) => Reflect.get(variables, name)))];
}

/** The variable or the key under which the top level holds something. */
export function keyOf(thing: unknown): string | number | undefined {
  return keys[numbers.get(thing) ?? -1];
}

/** Returns the file and the top-level variable at the root of the name at index `place`. */
export function rootOf(names: Name[], place: number): [file: string, variable: string | number] {
  let at = place;
  while (names[names[at][0]][0] >= 0) at = names[at][0];
  return [names[names[at][0]][1] as string, names[at][1]];
}

/** Whether this version of the script still has the root variable of the name at index `place` in the same file. */
export function isInItsFile(names: Name[], place: number): boolean {
  const [file, variable] = rootOf(names, place);
  return Object.hasOwn(files.get(file) ?? {}, variable);
}

/** Whether a top-level object's contents have changed since before the match began. */
export function hasChanged(object: object): boolean {
  const number = numbers.get(object) as number;
  if (tooLarge.has(number)) return true;
  const [before, now] = [heldAtFirst(number), contentsOf(object)];
  return before.length !== now.length || before.some((held, at) => !Object.is(held, now[at]));
}

/** Hashes the initial contents of `things[number]`. A later version finds a list item by this hash after the list has changed. */
function hashOf(number: number): number {
  let hash = hashes.get(number);
  if (hash !== undefined) return hash;
  hash = 0;
  const waiting = [things[number]];
  for (let next = 0; next < waiting.length && next < HASHED_MAX; next++) {
    const one = waiting[next];
    const known = numbers.get(one);
    if (known !== undefined && typeof one === "object") waiting.push(...heldAtFirst(known).slice(0, HASHED_MAX));
    const text = typeof one === "function" ? String(one.name) : Object(one) === one ? "{" : String(one).slice(0, HASHED_MAX);
    for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
    hash = Math.imul(hash + 1, 0x01000193);
  }
  hashes.set(number, hash);
  return hash;
}

/** Collects the names of the top-level values that one save refers to. */
export class NameWriter {
  readonly names: Name[] = [];
  readonly #places = new Map([[-1, -1]]);

  /**
   * Returns the numbers that the match has changed on a class, or on an object with a package's functions. Such numbers are often id
   * counters, as in matter-js. Unless they are saved, the ids of saved objects would be issued again.
   */
  changedCounters(): Counter[] {
    const changed: Counter[] = [];
    for (let at = 0; at < counters.length; at += 2) {
      const holder = things[counters[at]] as Record<string, number>;
      const key = contents[counters[at + 1]] as string;
      if (Number.isFinite(holder[key]) && holder[key] !== contents[counters[at + 1] + 1])
        changed.push([this.placeOf(holder), key, holder[key]]);
    }
    return changed;
  }

  /** Returns the index in `names` of a top-level value, and adds its name if needed. `isTopLevel(thing)` must be true. */
  placeOf(thing: unknown): number {
    const wanted = numbers.get(thing) as number;
    const missing: number[] = [];
    for (let number = wanted; !this.#places.has(number); number = holders[number]) missing.push(number);
    for (const number of missing.reverse()) {
      const holder = things[holders[number]];
      const name: Name = [this.#places.get(holders[number]) as number, keys[number]];
      if (Array.isArray(holder) || holder instanceof Set) name.push(hashOf(number));
      this.#places.set(number, this.names.push(name) - 1);
    }
    return this.#places.get(wanted) as number;
  }
}

/** Resolves the names of a save to the top-level values of this version of the script. A name that this version lacks gives undefined. */
export function lookUp(names: Name[]): unknown[] {
  const found: unknown[] = [];
  const tables = new Map<unknown, Map<unknown, unknown>>();
  const taken = new Set<unknown>();

  function tableOf(holder: unknown): Map<unknown, unknown> {
    let table = tables.get(holder);
    if (table) return table;
    table = new Map();
    const number = numbers.get(holder);
    const held = number === undefined ? [] : heldAtFirst(number);
    for (let at = 0; at < held.length; at += 2) if (numbers.has(held[at + 1])) table.set(held[at], held[at + 1]);
    tables.set(holder, table);
    return table;
  }

  for (const [holder, key, hash] of names) {
    const table = tableOf(found[holder]);
    let thing = holder < 0 ? files.get(key as string) : table.get(key);
    if (hash !== undefined) {
      const fits = (item: unknown): boolean => item !== undefined && !taken.has(item) && hashOf(numbers.get(item) as number) === hash;
      if (!fits(thing)) thing = table.values().find(fits);
      taken.add(thing);
    } else if (thing === undefined && names[holder]?.[0] === -1) {
      // The variable may have moved to another file.
      const candidates = new Set([...files.values()].map((variables) => tableOf(variables).get(key)));
      candidates.delete(undefined);
      if (candidates.size === 1) [thing] = candidates;
    }
    found.push(thing);
  }
  return found;
}

/** Restores the saved numeric properties of classes and packages, where this version still has them. */
export function setCounters(names: Name[], saved: Counter[]): void {
  const holders = saved.length > 0 ? lookUp(names) : [];
  for (const [place, key, value] of saved)
    if (typeof Object(holders[place])[key] === "number") Reflect.set(holders[place] as object, key, value);
}

/** Formats the name at index `place` for messages, such as `WEAPONS.sword of match.ts`. */
export function nameAt(names: Name[], place: number): string {
  const path: (string | number)[] = [];
  for (let at = place; at >= 0; at = names[at][0]) path.push(names[at][1]);
  const file = path.pop();
  return `${path.reverse().join(".")} of ${file}`;
}
