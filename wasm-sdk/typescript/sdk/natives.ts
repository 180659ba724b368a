// How a schema finds the engine's own `create`, `step` and `stepRows` (engine/rows.c). Pages import this file too, and have no engine.

import type { lose, stepped } from "./losses.ts";
import type { Row } from "./schema.ts";
import type { hold, Plan, release } from "./stepping.ts";

/** What the engine leaves to the SDK. */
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
  /** Replaces the methods in the prototype of types. Its stand-ins for maps inherit from `usedRows`. */
  install(types: object, usedRows: object, helpers: Helpers): void;
  /** Makes a struct known to those methods. They hand any other type to the methods that they have replaced. */
  adopt(type: object, parts: { step: Plan; rows: Plan; blank: Row; names: string[]; hasMade: boolean }): void;
}

/** Set by globals.ts. */
export const natives: { engine?: Natives } = {};
