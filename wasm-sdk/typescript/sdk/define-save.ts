// Implements `defineSave`, which sets how a class's objects are saved and loaded. Pages import this too, where the call does nothing.

import type { SaveDefinition } from "./rookery.d.ts";

/** The definitions that were registered with `defineSave`, by the prototype of their class. */
export const definedSaves = new Map<object, SaveDefinition<object, unknown>>();

export function defineSave<T extends object, Data>(kind: { prototype: T }, definition: SaveDefinition<T, Data>): void {
  if (!kind?.prototype) throw new TypeError("defineSave takes a class: defineSave(Deck, { save, load })");
  const { name } = kind as { name?: string };
  for (const method of ["save", "load", "link"] as const) {
    const given = definition?.[method];
    if (typeof given !== "function" && !(method === "link" && given === undefined))
      throw new TypeError(`defineSave(${name}, …): \`${method}\` must be a function`);
  }
  const builtIn: unknown[] = [Object, Array, Map, Set, Date, RegExp, ArrayBuffer, DataView];
  if (builtIn.includes(kind) || Object.getPrototypeOf(kind) === Object.getPrototypeOf(Uint8Array))
    throw new TypeError(`defineSave(${name}, …): a ${name} is always saved as it is`);
  if (definedSaves.has(kind.prototype)) throw new TypeError(`defineSave is called twice for ${name}. Call it once, at the top level`);
  definedSaves.set(kind.prototype, definition);
}
