// Defines the inputs and messages that the match and its clients exchange, besides the synced state.

import { type Infer, t } from "rookery";
import type Arena from "../match.ts";
import type { State } from "./state.ts";

/** The type of the thrust along one axis. It is `rounded`, so it takes fewer bytes. */
const thrust = t.fixed(0.01).min(-1).max(1).rounded();

/** The input that a client sends for each step. The match gets only inputs that fit this schema. `aim` is the gun's angle in radians. */
export const Inputs = t.tagged({ fly: t.struct({ x: thrust, y: thrust, aim: t.float().rounded(), fire: t.bool() }) });
export type Controls = Infer<typeof Inputs>;

export interface Types {
  input: Controls;
  data: { news: string };
  /** `synced` and `match` give `ctx.asSeen` and `ctx.after` their types. */
  synced: Infer<typeof State>;
  match: Arena;
}
