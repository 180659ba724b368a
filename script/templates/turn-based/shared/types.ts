// What the match and its clients say to each other.

import type { Board } from "./board.ts";

export interface Types {
  input: { line: number };
  data: { winners: string[] } | { refused: string };
  state: {
    /** `turn` is a seat; 0 while nobody may draw. */
    table: { board: Board; turn: number; players: { seat: number; name: string; boxes: number }[] };
  };
}
