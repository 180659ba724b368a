// Crazy Eights for two to four. The stock and the hands never leave the server, except each hand to its own seat: see `show`.

import type { Context, Manifest, Match, Player, Seat } from "rookery";
import { type Card, DECK, fits, rankOf, SUITS, type Suit, suitOf, WILD } from "./shared/cards.ts";
import type { Input, Types } from "./shared/types.ts";

// Change these while you play.
export const TURN_SECONDS = 20;
export const HAND_SIZE = 5;
const CLOCK = 1;

interface Seated {
  name: string;
  hand: Card[];
  wins: number;
  isReady: boolean;
}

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

  players = new Map<Seat, Seated>();
  stock: Card[] = [];
  pile: Card[] = [];
  suit: Suit = "S";
  /** 0 between rounds. */
  turn: Seat = 0;
  secondsLeft = 0;
  winner: string | undefined = undefined;

  join(ctx: Context<Types>, { seat, name, role }: Player): void {
    if (role === "spectator") return;
    this.players.set(seat, { name, hand: [], wins: 0, isReady: false });
    this.show(ctx);
  }

  leave(ctx: Context<Types>, seat: Seat): void {
    const player = this.players.get(seat);
    if (!player) return;
    this.players.delete(seat);
    this.stock = ctx.random.shuffle([...this.stock, ...player.hand]);
    if (!this.turn) this.dealIfReady(ctx);
    else if (this.players.size === 1) this.endRound(ctx, [...this.players.values()][0]);
    else if (seat === this.turn) this.passTurn(ctx);
    this.show(ctx);
  }

  message(ctx: Context<Types>, from: Seat, input: Input): void {
    const refused = this.act(ctx, from, input);
    if (refused) ctx.send(from, { refused });
    else this.show(ctx);
  }

  /** Called each second of a turn. When the time is up, the first card that fits is played, or one is drawn. */
  timer(ctx: Context<Types>): void {
    if (this.secondsLeft > 1) {
      this.setClock(ctx, this.secondsLeft - 1);
      return;
    }
    const card = this.players.get(this.turn)?.hand.find((card) => this.fits(card));
    this.message(ctx, this.turn, card ? { do: "play", card, suit: suitOf(card) } : { do: "draw" });
  }

  /** Applies an input, or returns why not. A client can send any JSON, whatever the type says. */
  private act(ctx: Context<Types>, seat: Seat, input: Input | null): string | undefined {
    const player = this.players.get(seat);
    if (!player) return "Spectators only watch";
    if (input?.do === "ready") {
      if (this.turn) return "The round has begun";
      player.isReady = true;
      this.dealIfReady(ctx);
    } else if (seat !== this.turn) return "It is not your turn";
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
      this.suit = suit;
      if (player.hand.length === 0) this.endRound(ctx, player);
      else this.passTurn(ctx);
    } else return "That is no move";
    return undefined;
  }

  private fits(card: Card): boolean {
    return fits(card, this.pile[this.pile.length - 1], this.suit);
  }

  private draw(ctx: Context<Types>, player: Seated): void {
    if (this.stock.length === 0) this.stock = ctx.random.shuffle(this.pile.splice(0, this.pile.length - 1));
    player.hand.push(...this.stock.splice(0, 1));
  }

  /** The first round and each rematch begin when all players are ready. */
  private dealIfReady(ctx: Context<Types>): void {
    const players = [...this.players.values()];
    if (players.length < 2 || !players.every(({ isReady }) => isReady)) return;
    this.stock = ctx.random.shuffle([...DECK]);
    for (const player of players) Object.assign(player, { hand: this.stock.splice(0, HAND_SIZE), isReady: false });
    this.pile = this.stock.splice(0, 1);
    this.suit = suitOf(this.pile[0]);
    this.winner = undefined;
    this.turn = ctx.random.pick([...this.players.keys()]) ?? 0;
    this.setClock(ctx, TURN_SECONDS);
    ctx.setJoinable(false);
  }

  private passTurn(ctx: Context<Types>): void {
    const seats = [...this.players.keys()];
    this.turn = seats.find((seat) => seat > this.turn) ?? seats[0];
    this.setClock(ctx, TURN_SECONDS);
  }

  private endRound(ctx: Context<Types>, winner: Seated): void {
    winner.wins += 1;
    this.winner = winner.name;
    this.turn = 0;
    ctx.cancelTimer(CLOCK);
    ctx.unpublish("clock");
    ctx.setJoinable(true);
  }

  /** The server counts the seconds, so whoever joins late or has a wrong clock sees the same time. */
  private setClock(ctx: Context<Types>, seconds: number): void {
    this.secondsLeft = seconds;
    ctx.setTimer(CLOCK, 1000);
    ctx.publish("clock", { left: seconds, of: TURN_SECONDS });
  }

  private show(ctx: Context<Types>): void {
    const { turn, suit, winner } = this;
    const players = [...this.players].map(([seat, { name, hand, wins, isReady }]) => ({ seat, name, cards: hand.length, wins, isReady }));
    for (const [seat, { hand }] of this.players) ctx.publishTo(seat, "hand", hand);
    ctx.publish("table", { players, turn, top: this.pile.at(-1), suit, stock: this.stock.length, winner });
  }
}
