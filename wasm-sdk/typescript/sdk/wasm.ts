// Installs the global `WebAssembly`, for scripts that mention it. docs/reference/webassembly.md lists the differences from a browser.

import { WASM_FILES } from "./facts.ts";
import { engine } from "./host.ts";
import { inspect } from "./inspect.ts";
import { stackOf } from "./origins.ts";
import { CompileError, LinkError, RuntimeError } from "./wasm-errors.ts";
import { Global, hasInstances, type Imports, Instance, Module, Tag, validate } from "./wasm-instance.ts";
import { actFor, closeLoading, embedded, fetch, located, now, owner, Request, Response, URL } from "./wasm-loading.ts";
import { Memory } from "./wasm-memory.ts";
import { Table } from "./wasm-table.ts";

type Instantiated = { module: Module; instance: Instance };

function instantiate(source: unknown, imports?: Imports): Instance | Instantiated {
  if (source instanceof Module) return new Instance(source, imports);
  const module = new Module(source);
  return { module, instance: new Instance(module, imports) };
}

async function fetched<Result>(response: Response | Promise<Response>, use: (bytes: ArrayBufferLike) => Result): Promise<Result> {
  const whose = owner();
  const bytes = await (await response).arrayBuffer();
  return actFor(whose, () => use(bytes));
}

const WebAssembly = {
  ...{ Module, Instance, Memory, Table, Tag, Global, CompileError, LinkError, RuntimeError, validate },
  compile: async (source: unknown): Promise<Module> => new Module(source),
  compileStreaming: (response: Response): Promise<Module> => fetched(response, (bytes) => new Module(bytes)),
  instantiate: async (source: unknown, imports?: Imports): Promise<unknown> => instantiate(source, imports),
  instantiateStreaming: (response: Response, imports?: Imports): Promise<unknown> =>
    fetched(response, (bytes) => instantiate(bytes, imports)),
};

// A callback's way through glue takes the usual ten frames, which would cut off the author's call.
Reflect.set(Error, "stackTraceLimit", 20);

const forLoaders = WASM_FILES ? { URL, Request, Response, fetch } : {};
Object.assign(globalThis, { WebAssembly }, forLoaders);
Object.defineProperties(globalThis, {
  $rookery_embedded: { value: embedded },
  $rookery_located: { value: located },
  $rookery_now: { value: now },
});

engine.explainThrough = (thrown) =>
  `uncaught ${inspect(thrown)}\n  It was thrown through WebAssembly, which no \`catch\` survives in a match`.toWellFormed();
engine.explainTrap = () =>
  stackOf(new Error())
    .replace(/^.*(rookery:.*|\(native\))\n/gm, "")
    .toWellFormed();

/**
 * Ends the loading of WebAssembly, once the script's top level has run. If no instance was created, it removes the global `WebAssembly`,
 * so that code which tests for it later takes its fallback.
 */
export function close(): void {
  closeLoading();
  for (const name of Object.keys(forLoaders)) Reflect.deleteProperty(globalThis, name);
  if (!hasInstances) Reflect.deleteProperty(globalThis, "WebAssembly");
}
