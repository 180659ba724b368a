// Dots and boxes for two to four. Nothing ticks: only moves and one timer wake the match.

import type { Context, Manifest, Match, Player, Seat } from "rookery";
import { boxesAt, emptyBoard, freeLines, isBox } from "./shared/board.ts";
import type { Types } from "./shared/types.ts";

// Change this while you play.
const TURN_MS = 20_000;
const BETWEEN_ROUNDS_MS = 4000;
const CLOCK = 1;

export default class Boxes implements Match<Types> {
  static manifest: Manifest = { name: "template-game", minPlayers: 2, maxPlayers: 4, durability: "stored" };

  names = new Map<Seat, string>();
  board = emptyBoard();
  turn: Seat = 0;

  join(ctx: Context<Types>, { seat, name }: Player): void {
    this.names.set(seat, name);
    if (this.names.size === 2) this.beginRound(ctx);
    this.show(ctx);
  }

  leave(ctx: Context<Types>, seat: Seat): void {
    this.names.delete(seat);
    if (this.names.size < 2) {
      this.turn = 0;
      ctx.cancelTimer(CLOCK);
    } else if (seat === this.turn) this.giveTurn(ctx, this.next());
    this.show(ctx);
  }

  message(ctx: Context<Types>, from: Seat, input: Types["input"]): void {
    if (from !== this.turn) ctx.send(from, { refused: "It is not your turn" });
    else if (!freeLines(this.board).includes(input?.line)) ctx.send(from, { refused: "That is no free line" });
    else {
      this.draw(ctx, input.line);
      this.show(ctx);
    }
  }

  /** Chance moves for whoever takes too long. On a full board the next round begins. */
  timer(ctx: Context<Types>): void {
    const line = ctx.random.pick(freeLines(this.board));
    if (line === undefined) this.beginRound(ctx);
    else this.draw(ctx, line);
    this.show(ctx);
  }

  private beginRound(ctx: Context<Types>): void {
    this.board = emptyBoard();
    this.giveTurn(ctx, ctx.random.pick([...this.names.keys()]) ?? 0);
  }

  private draw(ctx: Context<Types>, line: number): void {
    const closed = boxesAt(this.board, line, 3);
    for (const cell of [line, ...closed]) this.board[cell] = this.turn;
    if (freeLines(this.board).length === 0) this.endRound(ctx);
    else this.giveTurn(ctx, closed.length > 0 ? this.turn : this.next());
  }

  private endRound(ctx: Context<Types>): void {
    const players = this.players();
    const most = Math.max(...players.map(({ boxes }) => boxes));
    ctx.send("everyone", { winners: players.filter(({ boxes }) => boxes === most).map(({ name }) => name) });
    this.turn = 0;
    ctx.setTimer(CLOCK, BETWEEN_ROUNDS_MS);
  }

  private giveTurn(ctx: Context<Types>, seat: Seat): void {
    this.turn = seat;
    ctx.setTimer(CLOCK, TURN_MS);
  }

  private next(): Seat {
    const seats = [...this.names.keys()];
    return seats.find((seat) => seat > this.turn) ?? seats[0];
  }

  private players(): Types["state"]["table"]["players"] {
    const owners = this.board.filter((_, cell) => isBox(cell));
    return [...this.names].map(([seat, name]) => ({ seat, name, boxes: owners.filter((owner) => owner === seat).length }));
  }

  private show(ctx: Context<Types>): void {
    ctx.publish("table", { board: this.board, turn: this.turn, players: this.players() });
  }
}
