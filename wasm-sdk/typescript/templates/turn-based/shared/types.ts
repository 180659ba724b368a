// What the match and its clients say to each other, besides the state.

import { type Infer, t } from "rookery";
import type Boxes from "../match.ts";

/** The match gets only the inputs that fit. */
export const Inputs = t.tagged({ draw: t.struct({ line: t.int() }) });

export interface Types {
  input: Infer<typeof Inputs>;
  data: { winners: string[] } | { refused: string };
  /** Gives `ctx.after` its types. */
  match: Boxes;
}
