// Defines the adapters that save objects of packages with WebAssembly. Such a package's memory is not carried to a new version, so a
// pointer into it is saved only if the package has an adapter, like Rapier's in rapier.ts. Its other objects are saved as usual.

import { WASM } from "./facts.ts";

/** An object in a package's WebAssembly memory that the match uses, but that is missing from a save. */
export interface Unsaved {
  pointer: object;
  /** A message for the author: what is missing from the save, and how to fix that. */
  text: string;
}

export interface Adapter {
  /** The name of the adapted package, as listed in `memoryOwners`. */
  readonly owner: string;
  /** The build and its version, such as `rapier2d 0.21.0`. Only an adapter of the same name loads what this one has saved. */
  readonly name: string;
  /** The package's classes, under keys such as `World of ${name}`. */
  readonly classes: Record<string, { prototype: object }>;
  /** Maps each WebAssembly pointer that these objects hold to the data for `restore`, or to a message that says why it cannot be saved. */
  describe(objects: object[]): Map<object, object | string>;
  /** Recreates a pointer from the data that `describe` returned. It must not use other objects of the save. */
  restore(data: unknown): unknown;
  /** Runs `save`. Returns its result, and the package's objects that are missing from it. */
  watchSave<Result>(save: () => Result): [Result, Unsaved[]];
  /** Runs `load`, and warns about anything of the package that the author's own code has lost during it. */
  watchLoad<Result>(load: () => Result): Result;
  /** Tells the adapter that the match no longer uses a pointer. */
  discard(pointer: object): void;
}

export const adapters: Adapter[] = [];

/** The packages or files that have created a WebAssembly instance with a memory. */
export const memoryOwners: string[] = [];

/** Whether an object is a wrapper of wasm-bindgen, or of Emscripten's embind or WebIDL binder. */
export function isPointer(object: object): boolean {
  return WASM && (Object.hasOwn(object, "__wbg_ptr") || Object.hasOwn(object, "$$") || "__destroy__" in object);
}

export function adaptedClasses(): Adapter["classes"] {
  return Object.assign({}, ...adapters.map(({ classes }) => classes));
}

/** Returns a package that has a WebAssembly memory but no adapter to save it, if there is one. */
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
