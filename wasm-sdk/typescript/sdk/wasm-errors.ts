// The errors of the global `WebAssembly`, and those that a package swallows.

import { engine } from "./host.ts";

export class CompileError extends Error {}
export class LinkError extends Error {}
export class RuntimeError extends Error {}
for (const kind of [CompileError, LinkError, RuntimeError]) kind.prototype.name = kind.name;

/** Runs a call of a test. As on a node, an exception that a package has swallowed goes before the one that follows from it. */
export function unswallowed<Result>(run: () => Result): Result {
  try {
    return run();
  } finally {
    engine.wasm.throwSwallowed();
  }
}

/** Wraps what the SDK does in place of an instruction. Its failure is a trap, also in a module that exceptions can pass through. */
export function trapping<Values extends unknown[], Result>(run: (...values: Values) => Result): (...values: Values) => Result {
  return (...values) => {
    try {
      return run(...values);
    } catch (error) {
      return engine.wasm.trap(error);
    }
  };
}
