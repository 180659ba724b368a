import type { Card, Suit } from "./cards.ts";

export type Input = { do: "ready" } | { do: "draw" } | { do: "play"; card: Card; suit?: Suit };

export interface PlayerView {
  seat: number;
  name: string;
  /** How many cards, never which. */
  cards: number;
  wins: number;
  isReady: boolean;
}

/** What everybody sees, spectators too. */
export interface TableView {
  players: PlayerView[];
  /** Whose turn it is; 0 between rounds. */
  turn: number;
  /** The pile's top card; none before the first round. */
  top: Card | undefined;
  suit: Suit;
  stock: number;
  /** The winner of the last round, by name. */
  winner: string | undefined;
}

export interface Types {
  input: Input;
  data: { refused: string };
  state: {
    table: TableView;
    /** Seconds of the turn. */
    clock: { left: number; of: number };
    /** Each seat gets its own, and spectators none. */
    hand: Card[];
  };
}
