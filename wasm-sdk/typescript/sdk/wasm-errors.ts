// Defines the error classes of the global `WebAssembly`, and rethrows the exceptions that a package swallows.

import { engine } from "./host.ts";

export class CompileError extends Error {}
export class LinkError extends Error {}
export class RuntimeError extends Error {}
for (const kind of [CompileError, LinkError, RuntimeError]) kind.prototype.name = kind.name;

/**
 * Runs a call in a test, and then throws any exception that a package swallowed during it. As on a node, that exception takes precedence
 * over one that it caused.
 */
export function unswallowed<Result>(run: () => Result): Result {
  try {
    return run();
  } finally {
    engine.wasm.throwSwallowed();
  }
}

/** Wraps an SDK function that replaces a WebAssembly instruction, so its failure traps even in a module that propagates exceptions. */
export function trapping<Values extends unknown[], Result>(run: (...values: Values) => Result): (...values: Values) => Result {
  return (...values) => {
    try {
      return run(...values);
    } catch (error) {
      return engine.wasm.trap(error);
    }
  };
}
