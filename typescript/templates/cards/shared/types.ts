import type { Card, Suit } from "./cards.ts";

export type Input = { do: "ready" } | { do: "draw" } | { do: "play"; card: Card; suit?: Suit };

export interface Types {
  input: Input;
  data: { refused: string };
}
