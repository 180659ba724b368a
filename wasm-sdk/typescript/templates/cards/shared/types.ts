// Defines the inputs and messages that the match and its clients exchange, besides the synced state.

import { type Infer, t } from "rookery";
import type Eights from "../match.ts";
import { DECK, SUITS } from "./cards.ts";

/** The inputs that clients can send. The match gets only those that fit this schema. */
export const Inputs = t.tagged({
  ready: t.struct({}),
  draw: t.struct({}),
  /** Plays a card. With an eight, `suit` names the suit that must follow. */
  play: t.struct({ card: t.enum(DECK), suit: t.optional(t.enum(SUITS)) }),
});
export type Input = Infer<typeof Inputs>;

export interface Types {
  input: Input;
  data: { refused: string };
  /** The match's class, which gives `ctx.after` its types. */
  match: Eights;
}
