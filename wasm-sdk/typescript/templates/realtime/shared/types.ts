// What the match and its clients say to each other, besides the state.

import { type Infer, t } from "rookery";
import type Race from "../match.ts";

/** One input for each step of the client. The match gets only those that fit. A `turn` of -1 is to the left. It is rounded to save bytes. */
export const Inputs = t.tagged({ drive: t.struct({ turn: t.fixed(0.01).min(-1).max(1).rounded(), gas: t.bool() }) });
export type Controls = Infer<typeof Inputs>;

export interface Types {
  input: Controls;
  data: { winner: string };
  /** Gives `ctx.after` its types. */
  match: Race;
}
