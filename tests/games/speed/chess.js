// A ply of chess.js: all legal moves with their details, and one of them played.

import { Chess } from "chess.js";
import { seeded } from "./random.js";

export default function begin() {
  const random = seeded(4);
  const board = new Chess();
  return () => {
    if (board.isGameOver()) board.reset();
    const moves = board.moves({ verbose: true });
    board.move(moves[Math.floor(random() * moves.length)].san);
    return board.fen();
  };
}
