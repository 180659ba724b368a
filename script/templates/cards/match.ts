// Crazy Eights for two to four. The stock never leaves the server, and each hand goes to its own seat only: see shared/state.ts.

import type { Context, Manifest, Match, Player, Seat } from "rookery";
import { type Card, DECK, fits, rankOf, SUITS, suitOf, WILD } from "./shared/cards.ts";
import { Seated, State } from "./shared/state.ts";
import type { Input, Types } from "./shared/types.ts";

// Change these while you play.
export const TURN_SECONDS = 20;
export const HAND_SIZE = 5;
const CLOCK = 1;

export default class Eights implements Match<Types> {
  static manifest: Manifest = {
    name: "template-game",
    minPlayers: 2,
    maxPlayers: 4,
    maxSpectators: 20,
    // A phone that was locked for a moment keeps its seat.
    graceMs: 60_000,
    durability: "stored",
  };
  static schema = State;

  /** Every client has a live copy of what it may see of this. The other fields stay on the server. */
  state = State.create();
  stock: Card[] = [];
  pile: Card[] = [];

  join(_ctx: Context<Types>, { seat, name, role }: Player): void {
    if (role !== "spectator") this.state.players.set(seat, Seated.create({ name }));
  }

  leave(ctx: Context<Types>, seat: Seat): void {
    const player = this.state.players.get(seat);
    if (!player) return;
    this.state.players.delete(seat);
    this.stock = ctx.random.shuffle([...this.stock, ...player.hand]);
    if (!this.state.turn) this.dealIfReady(ctx);
    else if (this.state.players.size === 1) this.endRound(ctx, [...this.state.players.values()][0]);
    else if (seat === this.state.turn) this.passTurn(ctx);
    this.show();
  }

  message(ctx: Context<Types>, from: Seat, input: Input): void {
    const refused = this.act(ctx, from, input);
    if (refused) ctx.send(from, { refused });
    else this.show();
  }

  /** Called each second of a turn. When the time is up, the first card that fits is played, or one is drawn. */
  timer(ctx: Context<Types>): void {
    if (this.state.clock.left > 1) {
      this.setClock(ctx, this.state.clock.left - 1);
      return;
    }
    const card = this.state.players.get(this.state.turn)?.hand.find((card) => this.fits(card));
    this.message(ctx, this.state.turn, card ? { do: "play", card, suit: suitOf(card) } : { do: "draw" });
  }

  /** Applies an input, or returns why not. A client can send any JSON, whatever the type says. */
  private act(ctx: Context<Types>, seat: Seat, input: Input | null): string | undefined {
    const player = this.state.players.get(seat);
    if (!player) return "Spectators only watch";
    if (input?.do === "ready") {
      if (this.state.turn) return "The round has begun";
      player.isReady = true;
      this.dealIfReady(ctx);
    } else if (seat !== this.state.turn) return "It is not your turn";
    else if (input?.do === "draw") {
      this.draw(ctx, player);
      this.passTurn(ctx);
    } else if (input?.do === "play") {
      const { card } = input;
      if (!player.hand.includes(card)) return "You do not have that card";
      if (!this.fits(card)) return "That card does not fit";
      const suit = rankOf(card) === WILD ? SUITS.find((suit) => suit === input.suit) : suitOf(card);
      if (!suit) return "An eight names a suit";
      player.hand = player.hand.filter((other) => other !== card);
      this.pile.push(card);
      this.state.suit = suit;
      if (player.hand.length === 0) this.endRound(ctx, player);
      else this.passTurn(ctx);
    } else return "That is no move";
    return undefined;
  }

  private fits(card: Card): boolean {
    return fits(card, this.pile[this.pile.length - 1], this.state.suit);
  }

  private draw(ctx: Context<Types>, player: Seated): void {
    if (this.stock.length === 0) this.stock = ctx.random.shuffle(this.pile.splice(0, this.pile.length - 1));
    player.hand.push(...this.stock.splice(0, 1));
  }

  /** The first round and each rematch begin when all players are ready. */
  private dealIfReady(ctx: Context<Types>): void {
    const players = [...this.state.players.values()];
    if (players.length < 2 || !players.every(({ isReady }) => isReady)) return;
    this.stock = ctx.random.shuffle([...DECK]);
    for (const player of players) Object.assign(player, { hand: this.stock.splice(0, HAND_SIZE), isReady: false });
    this.pile = this.stock.splice(0, 1);
    this.state.suit = suitOf(this.pile[0]);
    this.state.winner = undefined;
    this.state.turn = ctx.random.pick([...this.state.players.keys()]) ?? 0;
    this.setClock(ctx, TURN_SECONDS);
    ctx.setJoinable(false);
  }

  private passTurn(ctx: Context<Types>): void {
    const seats = [...this.state.players.keys()];
    this.state.turn = seats.find((seat) => seat > this.state.turn) ?? seats[0];
    this.setClock(ctx, TURN_SECONDS);
  }

  private endRound(ctx: Context<Types>, winner: Seated): void {
    winner.wins += 1;
    this.state.winner = winner.name;
    this.state.turn = 0;
    ctx.cancelTimer(CLOCK);
    ctx.setJoinable(true);
  }

  /** The server counts the seconds, so whoever joins late or has a wrong clock sees the same time. */
  private setClock(ctx: Context<Types>, seconds: number): void {
    this.state.clock = { left: seconds, of: TURN_SECONDS };
    ctx.setTimer(CLOCK, 1000);
  }

  /** Puts into the state what everybody may know of the hidden cards. */
  private show(): void {
    for (const player of this.state.players.values()) player.cards = player.hand.length;
    this.state.top = this.pile.at(-1);
    this.state.stock = this.stock.length;
  }
}
