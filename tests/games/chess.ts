// Chess by chess.js. Both players see the position and every legal move, with all that the library says about it.

import { Chess } from "chess.js";
import type { Context, Manifest, Match, Seat } from "rookery";

export default class Game implements Match {
  static manifest: Manifest = { name: "chess", minPlayers: 2, maxPlayers: 2 };
  board = new Chess();
  /** The seats of the white and the black player, in that order. */
  seats: Seat[] = [];

  join(ctx: Context, { seat }: { seat: Seat }): void {
    if (this.seats.push(seat) === 2) this.show(ctx);
  }

  message(ctx: Context, from: Seat, move: unknown): void {
    const isTheirTurn = this.seats.length === 2 && from === this.seats[this.board.turn() === "w" ? 0 : 1];
    if (!isTheirTurn || typeof move !== "string" || !this.board.moves().includes(move)) {
      ctx.send(from, { refused: move });
      return;
    }
    this.board.move(move);
    if (this.board.isGameOver()) ctx.finish({ fen: this.board.fen(), isMate: this.board.isCheckmate() });
    else this.show(ctx);
  }

  private show(ctx: Context): void {
    ctx.send("everyone", { fen: this.board.fen(), moves: this.board.moves({ verbose: true }) });
  }
}
