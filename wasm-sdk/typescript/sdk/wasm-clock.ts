// Speeds up the clock reads of wasm-bindgen packages. There, Rust's `Instant` is `performance.now()`, and Rapier reads it dozens of times
// in a step. That clock does not advance during a call, so the engine can cache the first result and need not enter JavaScript again.

import { running } from "./globals.ts";
import { engine } from "./host.ts";
import { isTaping } from "./tape.ts";
import type { Callable } from "./wasm-table.ts";

const clock = performance;
const original = clock.now;

/** Whether a module's import is the one through which wasm-bindgen calls `performance.now()`. */
export function isClock(name: string, signature: string, imports: { name: string }[]): boolean {
  return name.startsWith("__wbg_now_") && signature === "i:d" && imports.some((other) => other.name.startsWith("__wbg_performance_"));
}

/**
 * Wraps wasm-bindgen's clock import so that the engine caches its result. Nothing is cached while a constructor's readings are being
 * recorded, or if the script has replaced the clock.
 */
export function repeating(glue: Callable): Callable {
  return (handle) => {
    const time = glue(handle);
    const isOurs = performance === clock && clock.now === original;
    if (isOurs && !isTaping() && time === running()?.host.now()) engine.wasm.repeatAnswer();
    return time;
  };
}
