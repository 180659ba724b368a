// Gives schemas the engine's native `create`, `step` and `stepRows` (engine/rows.c). Pages import this file too, and have no engine.

import type { lose, stepped } from "./losses.ts";
import type { Row } from "./schema.ts";
import type { hold, Plan, release } from "./stepping.ts";

/** The SDK's functions and state that the engine's native schema methods use. */
interface Helpers {
  stepped: typeof stepped;
  lose: typeof lose;
  hold: typeof hold;
  release: typeof release;
  isMap(value: unknown): boolean;
  keysOf(value: unknown): unknown[];
  unwrapped(value: unknown): unknown;
}

export interface Natives {
  /**
   * Replaces `create`, `step` and `stepRows` on `types`, the prototype of schema types, with native versions. The objects that these use
   * in place of maps inherit from `usedRows`.
   */
  install(types: object, usedRows: object, helpers: Helpers): void;
  /** Registers a struct type with the native `create`, `step` and `stepRows`. Other types fall back to the JavaScript methods. */
  adopt(type: object, parts: { step: Plan; rows: Plan; blank: Row; names: string[]; hasMade: boolean }): void;
}

/** Holds the engine's native schema methods, which globals.ts sets. Empty in a page. */
export const natives: { engine?: Natives } = {};
