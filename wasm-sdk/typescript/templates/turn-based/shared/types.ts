// Defines the inputs and messages that the match and its clients exchange, besides the synced state.

import { type Infer, t } from "rookery";
import type Boxes from "../match.ts";

/** The inputs that clients can send. The match gets only those that fit this schema. */
export const Inputs = t.tagged({ draw: t.struct({ line: t.int() }) });

export interface Types {
  input: Infer<typeof Inputs>;
  data: { winners: string[] } | { refused: string };
  /** The match's class, which gives `ctx.after` its types. */
  match: Boxes;
}
