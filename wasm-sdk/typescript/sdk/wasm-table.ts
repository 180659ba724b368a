// Implements `WebAssembly.Table`. The mutable part of a table is a JavaScript array, so that a snapshot of the match's memory includes it
// (packages/src/services.rs).

import { engine } from "./host.ts";
import { LinkError, RuntimeError } from "./wasm-errors.ts";
import { refusal } from "./wasm-loading.ts";

/** The most elements in a table, as in WebAssembly's JavaScript API. */
const ELEMENTS_MAX = 10_000_000;

export type Callable = (...values: unknown[]) => unknown;

export interface TableType {
  /** The dispatcher's entry for each function of an exported table. Null for a table of references. */
  functions: (number | null)[] | null;
  initial: number;
  maximum: number | null;
}

export type Service = { signature: string } & (
  | { kind: "size" | "get" | "set" | "grow" | "fill" | "call"; table: number }
  | { kind: "copy"; table: number; from: number }
  | { kind: "abort" }
);

/** Returns the function that performs the instruction `service` on behalf of a module with these tables. */
export let serve: (service: Service, tables: Table[]) => (...values: never[]) => unknown;

/**
 * `WebAssembly.Table`. Only modules can create one. Unlike in a browser, a function table accepts any JavaScript function, so Emscripten's
 * `addFunction` need not compile a module.
 */
export class Table {
  readonly #type: TableType;
  readonly #functionOf: (entry: number) => Callable;
  /** How many elements are the module's own functions. They come first, and do not change. */
  readonly #fixed: number;
  readonly #values: unknown[] = [];

  constructor(type: TableType, functionOf: (entry: number) => Callable) {
    if (type.functions === undefined) throw new LinkError(refusal("makes a table outside of a module. Link it statically"));
    [this.#type, this.#functionOf, this.#fixed] = [type, functionOf, type.functions ? type.initial : 0];
    this.#grow(null, type.initial - this.#fixed);
  }

  get length(): number {
    return this.#fixed + this.#values.length;
  }

  get(index: number): unknown {
    if (this.#check(index, 1) >= this.#fixed) return this.#values[(index >>> 0) - this.#fixed];
    const entry = this.#type.functions?.[index >>> 0] ?? null;
    return entry === null ? null : this.#functionOf(entry);
  }

  set(index: number, value?: unknown): void {
    if (this.#check(index, 1) < this.#fixed) {
      throw new TypeError(refusal("replaces a module's own function in a table. A match can change only what `grow` has added"));
    }
    this.#values[(index >>> 0) - this.#fixed] = this.#element(value);
  }

  grow(count: number, value?: unknown): number {
    const before = this.#grow(this.#element(value), count);
    if (before < 0) throw new RangeError(`the table cannot grow from ${this.length} elements by ${count}`);
    return before;
  }

  #element(value: unknown): unknown {
    if (!this.#type.functions || typeof value === "function") return value;
    if (value === undefined || value === null) return null;
    throw new TypeError("a table of functions takes a function or null");
  }

  /** Throws unless the `count` elements from `index` are within the table. Returns the index as an unsigned number. */
  #check(index: number, count: number): number {
    if ((index >>> 0) + (count >>> 0) <= this.#fixed + this.#values.length) return index >>> 0;
    throw new RangeError(`an access at ${index} is out of bounds in a table of ${this.length} elements`);
  }

  /** Appends `count` copies of `value`. Returns the previous length, or -1 if the table cannot grow that far. */
  #grow(value: unknown, count: number): number {
    const before = this.length;
    if (before + (count >>> 0) > Math.min(this.#type.maximum ?? Infinity, ELEMENTS_MAX)) return -1;
    for (let left = count >>> 0; left > 0; left--) this.#values.push(value);
    return before;
  }

  static {
    serve = (service, tables) => {
      if (service.kind === "abort") return engine.wasm.throwSwallowed;
      const table = tables[service.table] as Table;
      switch (service.kind) {
        case "size":
          return () => table.length;
        case "get":
          return (index: number) => table.#values[table.#check(index, 1)];
        case "set":
          return (index: number, value: unknown) => table.set(index, value);
        case "grow":
          return (value: unknown, count: number) => table.#grow(value, count);
        case "fill":
          return (index: number, value: unknown, count: number) => table.#values.fill(value, table.#check(index, count), index + count);
        case "copy":
          return (to: number, from: number, count: number) => {
            const source = tables[service.from] as Table;
            let at = table.#check(to, count);
            for (const value of source.#values.slice(source.#check(from, count), from + count)) table.#values[at++] = value;
          };
        case "call":
          return (...values: unknown[]) => {
            const index = values.pop() as number;
            const added = table.#values[(index >>> 0) - table.#fixed] as Callable | null | undefined;
            if (!added) return engine.wasm.trap(new RuntimeError(`the table has no function at ${index}: it is null or out of bounds`));
            return added(...values);
          };
      }
    };
  }
}
