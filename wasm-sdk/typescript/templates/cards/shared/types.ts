// What the match and its clients say to each other, besides the state.

import { type Infer, t } from "rookery";
import type Eights from "../match.ts";
import { DECK, SUITS } from "./cards.ts";

/** The match gets only the inputs that fit. */
export const Inputs = t.tagged({
  ready: t.struct({}),
  draw: t.struct({}),
  /** An eight names the next suit. */
  play: t.struct({ card: t.enum(DECK), suit: t.optional(t.enum(SUITS)) }),
});
export type Input = Infer<typeof Inputs>;

export interface Types {
  input: Input;
  data: { refused: string };
  /** Gives `ctx.after` its types. */
  match: Eights;
}
