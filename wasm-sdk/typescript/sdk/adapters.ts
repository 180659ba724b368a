// What saving knows of packages with WebAssembly. Their memory does not reach a new version, so a pointer into it is saved only if the
// package has an adapter, as Rapier has in rapier.ts. The package's other objects are saved like any object.

import { WASM } from "./facts.ts";

/** Something in a package's memory that the match uses, and that a save lacks. */
export interface Unsaved {
  pointer: object;
  /** What it is, and the remedy. */
  text: string;
}

export interface Adapter {
  /** The package, as `memoryOwners` has it. */
  readonly owner: string;
  /** The build and its version, such as `rapier2d 0.21.0`. Only an adapter of the same name loads what this one has saved. */
  readonly name: string;
  /** The package's classes, each as `World of ${name}`. */
  readonly classes: Record<string, { prototype: object }>;
  /** For the pointers that these objects hold: data for `restore`, or a text that says why there is none. */
  describe(objects: object[]): Map<object, object | string>;
  /** Makes a pointer again. It must not use other objects of the save. */
  restore(data: unknown): unknown;
  /** Runs a save. Returns its result, and what that lacks. */
  watchSave<Result>(save: () => Result): [Result, Unsaved[]];
  /** Runs a load, and warns of what the author's own code has lost in it. */
  watchLoad<Result>(load: () => Result): Result;
  /** Notes that the match has no more use for a pointer. */
  discard(pointer: object): void;
}

export const adapters: Adapter[] = [];

/** The packages or files that have made an instance with a memory. */
export const memoryOwners: string[] = [];

/** Whether an object is a wrapper of wasm-bindgen, or of Emscripten's embind or WebIDL binder. */
export function isPointer(object: object): boolean {
  return WASM && (Object.hasOwn(object, "__wbg_ptr") || Object.hasOwn(object, "$$") || "__destroy__" in object);
}

export function adaptedClasses(): Adapter["classes"] {
  return Object.assign({}, ...adapters.map(({ classes }) => classes));
}

/** A package with a memory and no adapter. */
export function unadaptedOwner(): string | undefined {
  return memoryOwners.find((owner) => !adapters.some((one) => one.owner === owner));
}

export function watchSave<Result>(save: () => Result, [adapter, ...others] = adapters): [Result, Unsaved[]] {
  if (!adapter) return [save(), []];
  const [[result, ofOthers], unsaved] = adapter.watchSave(() => watchSave(save, others));
  return [result, [...unsaved, ...ofOthers]];
}

/** Calls `notice` when any of these pointers of wasm-bindgen is first used. */
export function watchUse(pointers: object[], notice: () => void): void {
  let isNoticed = false;
  for (const pointer of pointers.filter((one) => Object.hasOwn(one, "__wbg_ptr"))) {
    const address: unknown = Reflect.get(pointer, "__wbg_ptr");
    const get = (): unknown => {
      if (!isNoticed) notice();
      isNoticed = true;
      Object.defineProperty(pointer, "__wbg_ptr", { value: address, writable: true });
      return address;
    };
    Object.defineProperty(pointer, "__wbg_ptr", { get });
  }
}

export function watchLoad<Result>(load: () => Result, [adapter, ...others] = adapters): Result {
  return adapter ? adapter.watchLoad(() => watchLoad(load, others)) : load();
}
