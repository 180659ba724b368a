// Defines the inputs and messages that the match and its clients exchange, besides the synced state.

import { type Infer, t } from "rookery";
import type Race from "../match.ts";

/**
 * The input that a client sends for each step. The match gets only inputs that fit this schema. A `turn` of -1 is to the left, and is
 * rounded to save bytes.
 */
export const Inputs = t.tagged({ drive: t.struct({ turn: t.fixed(0.01).min(-1).max(1).rounded(), gas: t.bool() }) });
export type Controls = Infer<typeof Inputs>;

export interface Types {
  input: Controls;
  data: { winner: string };
  /** The match's class, which gives `ctx.after` its types. */
  match: Race;
}
