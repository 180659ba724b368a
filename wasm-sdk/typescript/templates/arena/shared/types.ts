// What the match and its clients say to each other, besides the state.

import { type Infer, t } from "rookery";
import type Arena from "../match.ts";
import type { State } from "./state.ts";

/** A rounded number takes fewer bytes. */
const thrust = t.fixed(0.01).min(-1).max(1).rounded();

/** One input for each step of the client. The match gets only those that fit. `aim` is where the gun points, in radians. */
export const Inputs = t.tagged({ fly: t.struct({ x: thrust, y: thrust, aim: t.float().rounded(), fire: t.bool() }) });
export type Controls = Infer<typeof Inputs>;

export interface Types {
  input: Controls;
  data: { news: string };
  /** These give `ctx.asSeen` and `ctx.after` their types. */
  synced: Infer<typeof State>;
  match: Arena;
}
