// Rust's `Instant` is `performance.now()` under wasm-bindgen, and Rapier reads it dozens of times in a step. That clock stands still during
// a call, so the engine can repeat the first answer without entering JavaScript.

import { running } from "./globals.ts";
import { engine } from "./host.ts";
import { isTaping } from "./tape.ts";
import type { Callable } from "./wasm-table.ts";

const clock = performance;
const original = clock.now;

/** Whether this one of a module's imports is wasm-bindgen's for `performance.now()`. */
export function isClock(name: string, signature: string, imports: { name: string }[]): boolean {
  return name.startsWith("__wbg_now_") && signature === "i:d" && imports.some((other) => other.name.startsWith("__wbg_performance_"));
}

/** Returns what is imported in place of the glue's function. A tape needs each reading, and a script may have a clock of its own. */
export function repeating(glue: Callable): Callable {
  return (handle) => {
    const time = glue(handle);
    const isOurs = performance === clock && clock.now === original;
    if (isOurs && !isTaping() && time === running()?.host.now()) engine.wasm.repeatAnswer();
    return time;
  };
}
