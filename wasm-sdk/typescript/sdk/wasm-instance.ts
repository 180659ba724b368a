// Implements `WebAssembly.Module` and `WebAssembly.Instance`. The build parses and compiles (node/runtime/src/wasm/preinit/packages.rs).

import { memoryOwners } from "./adapters.ts";
import { engine } from "./host.ts";
import { isClock, repeating } from "./wasm-clock.ts";
import { CompileError, LinkError, trapping } from "./wasm-errors.ts";
import { mustBeOpen, owner, refusal } from "./wasm-loading.ts";
import { Memory, windowOf } from "./wasm-memory.ts";
import { type Callable, type Service, serve, Table, type TableType } from "./wasm-table.ts";

/** An export of a WebAssembly module. Functions and globals are identified by the module's dispatcher entries, and a table by index. */
type Export = { name: string } & (
  | { kind: "function"; entry: number }
  | { kind: "memory" }
  | { kind: "table"; table: number }
  | { kind: "global"; get: number; set: number | null }
);

/** The imports, exports, tables and memory of a rewritten module. See wasm-sdk/typescript/packages/src/interface.rs. */
interface Interface {
  imports: { module: string; name: string; signature: string | null }[];
  exports: Export[];
  tables: TableType[];
  services: Service[];
  unwinds: boolean;
  memory: [initial: number, maximum: number | null] | null;
  start: number | null;
  entries: (string | null)[];
}

interface Read {
  number: number;
  owner: string;
  interface: Interface;
}

export type Imports = Record<string, Record<string, unknown> | undefined>;

function ask<Answer>(question: object, bytes?: Uint8Array): Answer | { error: string } {
  return JSON.parse(engine.wasm.ask(JSON.stringify(question), bytes));
}

function bytesOf(source: unknown): Uint8Array {
  if (ArrayBuffer.isView(source)) return new Uint8Array(source.buffer, source.byteOffset, source.byteLength);
  if (source instanceof ArrayBuffer) return new Uint8Array(source);
  throw new TypeError("a module of WebAssembly is made of an ArrayBuffer or a view of one");
}

/** Implements `WebAssembly.validate` as whether a match can run the module, so a package probing for features picks a working build. */
export function validate(source: unknown): boolean {
  mustBeOpen();
  return !("error" in ask<Read>({ validate: {} }, bytesOf(source)));
}

let readOf: (module: Module) => Read;

export class Module {
  readonly #read: Read;

  constructor(source: unknown) {
    mustBeOpen();
    const read = ask<Read>({ read: {} }, bytesOf(source));
    if ("error" in read) throw new CompileError(refusal(read.error));
    this.#read = { ...read, owner: owner() };
  }

  static imports(module: Module): { module: string; name: string; kind: string }[] {
    return module.#read.interface.imports.map(({ signature, ...names }) => ({ ...names, kind: signature ? "function" : "memory" }));
  }

  static exports(module: Module): { name: string; kind: string }[] {
    return module.#read.interface.exports.map(({ name, kind }) => ({ name, kind }));
  }

  static {
    readOf = (module) => module.#read;
  }
}

export class Global {
  constructor(
    private readonly read: Callable,
    private readonly write: Callable | undefined,
  ) {
    if (typeof read !== "function") throw new LinkError(refusal("makes a global outside of a module. Link it statically"));
  }

  get value(): unknown {
    return this.read();
  }

  set value(value: unknown) {
    if (!this.write) throw new TypeError("the global is not mutable");
    this.write(value);
  }

  valueOf(): unknown {
    return this.read();
  }
}

/**
 * `WebAssembly.Tag`, which always throws, because WebAssembly exceptions are not supported. Glue code creates its tags before it loads its
 * module, which would be refused for the same reason.
 */
export class Tag {
  constructor() {
    throw new LinkError(
      refusal("uses the exceptions of WebAssembly. Take an earlier version, or a build with Rust's default `panic=abort`"),
    );
  }
}

/** Resolves a module's imports against `given`. Returns the functions and signatures for `addInstance`, and the memory, if any. */
function link({ owner, interface: { imports, memory: pages } }: Read, given: Imports | undefined): [unknown[], Memory | undefined] {
  const functions: unknown[] = [];
  let memory: Memory | undefined;
  for (const { module, name, signature } of imports) {
    const value = given?.[module]?.[name];
    const lacks = (what: string): LinkError => new LinkError(refusal(`imports ${module}.${name}, which must be ${what}`, owner));
    if (signature) {
      if (typeof value !== "function") throw lacks("a function");
      functions.push(isClock(name, signature, imports) ? repeating(value as Callable) : value, signature);
    } else {
      const [initial, maximum] = pages ?? [0, null];
      const fits = value instanceof Memory && value.buffer.byteLength >= initial << 16;
      if (!fits || (windowOf(value).maximum ?? Infinity) > (maximum ?? Infinity)) {
        throw lacks(`a memory of ${initial} to ${maximum ?? "any number of"} pages`);
      }
      memory = value;
    }
  }
  if (pages) memory ??= new Memory({ initial: pages[0], maximum: pages[1] ?? undefined });
  return [[...functions, memory && trapping(windowOf(memory).grow), "i:i"], memory];
}

/** Returns a lookup from a dispatcher entry to the JavaScript function that calls it. Each function is created on first use. */
function functionsOf(instance: number, signatures: Interface["entries"]): (entry: number) => Callable {
  const made: Callable[] = [];
  const uncallable = (): never => {
    throw new TypeError("this function of WebAssembly has more than numbers and `externref` in its signature");
  };
  return (entry) => {
    const signature = signatures[entry];
    made[entry] ??= signature ? engine.wasm.function(instance, entry, signature) : uncallable;
    return made[entry];
  };
}

export let hasInstances = false;

export class Instance {
  readonly exports: Readonly<Record<string, unknown>>;

  constructor(module: Module, imports?: Imports) {
    mustBeOpen();
    const read = readOf(module);
    const [functions, memory] = link(read, imports);
    const tables = read.interface.tables.map((type) => new Table(type, (entry) => functionOf(entry)));
    for (const service of read.interface.services) {
      const run = serve(service, tables);
      functions.push(read.interface.unwinds && service.kind !== "call" ? trapping(run) : run, service.signature);
    }
    const added = engine.wasm.addInstance(memory !== undefined, read.interface.unwinds, ...functions);
    if (!added) throw new RangeError(refusal("is the seventeenth instance, and a script can have 16", read.owner));
    const [instance, element] = added;
    const window = { base: memory ? windowOf(memory).base() : 0, size: memory?.buffer.byteLength ?? 0 };
    const made = ask<object>({ instantiate: { module: read.number, owner: read.owner, element, ...window } });
    if ("error" in made) throw new LinkError(refusal(made.error, read.owner));
    hasInstances = true;
    if (memory) memoryOwners.push(read.owner);
    if (memory) windowOf(memory).attach(instance);
    else engine.wasm.place(instance, 0, 0);

    const { exports, entries, start } = read.interface;
    const functionOf = functionsOf(instance, entries);
    const itemOf = (one: Export): unknown => {
      if (one.kind === "function") return functionOf(one.entry);
      if (one.kind === "table") return tables[one.table];
      return one.kind === "memory" ? memory : new Global(functionOf(one.get), one.set === null ? undefined : functionOf(one.set));
    };
    this.exports = Object.freeze(Object.setPrototypeOf(Object.fromEntries(exports.map((one) => [one.name, itemOf(one)])), null));
    if (start !== null) functionOf(start)();
  }
}
