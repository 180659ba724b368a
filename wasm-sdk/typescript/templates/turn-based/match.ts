// Dots and boxes for two to four players. The match has no ticks: it runs only for moves and for one timer. When everybody has gone, it
// sleeps in the database, and the players can continue within three days.

import type { Context, Manifest, Match, Player, Seat, Signal } from "rookery";
import { boxesAt, boxesOf, emptyBoard, freeLines } from "./shared/board.ts";
import { State } from "./shared/state.ts";
import { Inputs, type Types } from "./shared/types.ts";

// Change this while you play.
const TURN_MS = 20_000;
const BETWEEN_ROUNDS_MS = 4000;

export default class Boxes implements Match<Types> {
  static manifest: Manifest = {
    name: "template-game",
    minPlayers: 2,
    maxPlayers: 4,
    graceMs: 3 * 24 * 3_600_000,
    sleepAfterMs: 30_000,
    joinsAwait: "start",
  };
  static schema = State;
  static inputs = Inputs;

  /** The synced state, of which every client has a live copy. */
  state = State.create({ board: emptyBoard() });
  /** The timer of the turn, or of the pause between two rounds. */
  clock = 0;
  /** The seats of players who are not connected. */
  away = new Set<Seat>();

  join(ctx: Context<Types>, { seat, name }: Player): void {
    this.state.players.set(seat, { name });
    ctx.setLabel({ players: this.state.players.size });
    if (this.state.players.size === 2) this.beginRound(ctx);
    else if (this.away.has(this.state.turn)) this.giveTurn(ctx, this.state.turn);
  }

  signal(ctx: Context<Types>, signal: Signal): void {
    if (signal.topic === "seat.away") this.away.add(signal.seat);
    else if (signal.topic === "seat.back") this.away.delete(signal.seat);
    else return;
    if (signal.seat === this.state.turn || this.away.has(this.state.turn)) this.giveTurn(ctx, this.state.turn);
  }

  leave(ctx: Context<Types>, seat: Seat): void {
    this.state.players.delete(seat);
    this.away.delete(seat);
    ctx.setLabel({ players: this.state.players.size });
    if (this.state.players.size < 2) {
      this.state.turn = 0;
      clearTimeout(this.clock);
    } else if (seat === this.state.turn) this.giveTurn(ctx, this.next());
  }

  message(ctx: Context<Types>, from: Seat, { line }: Types["input"]): void {
    if (from !== this.state.turn) ctx.send(from, { refused: "It is not your turn" });
    else if (!freeLines(this.state.board).includes(line)) ctx.send(from, { refused: "That is no free line" });
    else this.draw(ctx, line);
  }

  /** Draws a random free line for a player who takes too long. */
  drawAnyLine(ctx: Context<Types>): void {
    this.draw(ctx, ctx.random.shuffle(freeLines(this.state.board))[0]);
  }

  beginRound(ctx: Context<Types>): void {
    this.state.board = emptyBoard();
    this.giveTurn(ctx, ctx.random.pick([...this.state.players.keys()]) ?? 0);
  }

  private draw(ctx: Context<Types>, line: number): void {
    const closed = boxesAt(this.state.board, line, 3);
    for (const cell of [line, ...closed]) this.state.board[cell] = this.state.turn;
    if (freeLines(this.state.board).length === 0) this.endRound(ctx);
    else this.giveTurn(ctx, closed.length > 0 ? this.state.turn : this.next());
  }

  private endRound(ctx: Context<Types>): void {
    const players = [...this.state.players].map(([seat, { name }]) => ({ name, boxes: boxesOf(this.state.board, seat) }));
    const most = Math.max(...players.map(({ boxes }) => boxes));
    ctx.send("everyone", { winners: players.filter(({ boxes }) => boxes === most).map(({ name }) => name) });
    this.state.turn = 0;
    clearTimeout(this.clock);
    this.clock = ctx.after(BETWEEN_ROUNDS_MS, "beginRound");
  }

  private giveTurn(ctx: Context<Types>, seat: Seat): void {
    this.state.turn = seat;
    clearTimeout(this.clock);
    // The game waits for a player who is away, unless two others are there.
    const waits = this.away.has(seat) && this.state.players.size - this.away.size < 2;
    if (!waits) this.clock = ctx.after(TURN_MS, "drawAnyLine");
  }

  private next(): Seat {
    const seats = [...this.state.players.keys()];
    return seats.find((seat) => seat > this.state.turn) ?? seats[0];
  }
}
