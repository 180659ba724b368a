// Defines the state that the node keeps in sync, and who sees which part of it. The match and the page both import this file.

import { type Infer, t } from "rookery";
import { BACKS } from "./backs.ts";
import { DECK, SUITS } from "./cards.ts";

export const Seated = t.struct({
  id: t.local(""),
  name: t.text(),
  rating: t.int(),
  back: t.enum(BACKS),
  /** The player's cards. They are sent only to this player's seat. */
  hand: t.list(t.enum(DECK)).owner(),
  /** The number of cards in the player's hand. The others see this count, but never the cards. */
  cards: t.int(),
  wins: t.int(),
  isReady: t.bool(),
});
export type Seated = Infer<typeof Seated>;

/** When the turn ends, in Unix milliseconds, and how long it is. Pages count down by `game.now()`, the server's time. */
export const Clock = t.struct({ endsAt: t.double(), seconds: t.int() });

export const State = t.struct({
  players: t.bySeat(Seated),
  /** The seat whose turn it is, or 0 between rounds. */
  turn: t.int(),
  /** The pile's top card; none before the first round. */
  top: t.optional(t.enum(DECK)),
  suit: t.enum(SUITS),
  /** How many cards are left to draw. */
  stock: t.int(),
  clock: Clock,
  /** The winner of the last round, by name. */
  winner: t.optional(t.text()),
});
