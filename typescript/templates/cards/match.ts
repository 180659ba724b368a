// Crazy Eights for two to four. The stock never leaves the server, and each hand goes to its own seat only: see shared/state.ts.

import { type Context, elo, type Leaderboards, type Manifest, type Match, type Player, type Seat } from "rookery";
import { type Card, DECK, fits, rankOf, SUITS, suitOf, WILD } from "./shared/cards.ts";
import { Seated, State } from "./shared/state.ts";
import type { Input, Types } from "./shared/types.ts";
import { lookOf } from "./shop.ts";

export { functions } from "./shop.ts";

// Change these while you play.
export const TURN_SECONDS = 20;
export const HAND_SIZE = 5;
export const PRIZE = 10;
const FIRST_RATING = 1000;
const CLOCK = 1;

export const leaderboards = {
  rating: { keep: "sum", initial: FIRST_RATING },
  wins: { keep: "sum", period: "week" },
} satisfies Leaderboards;

export default class Eights implements Match<Types> {
  static manifest: Manifest = {
    name: "template-game",
    minPlayers: 2,
    maxPlayers: 4,
    maxSpectators: 20,
    // A phone that was locked for a moment keeps its seat.
    graceMs: 60_000,
    durability: "stored",
    accepts: "namespace",
  };
  static schema = State;

  /** Every client has a live copy of what it may see of this. The other fields stay on the server. */
  state = State.create();
  stock: Card[] = [];
  pile: Card[] = [];
  round = 0;
  /** The players of this round, also those who have left it. */
  dealt: { seat: Seat; player: Seated }[] = [];

  async join(ctx: Context<Types>, { seat, id, name, role }: Player): Promise<void> {
    if (role === "spectator") return;
    const player = Seated.create({ id, name, rating: FIRST_RATING });
    this.state.players.set(seat, player);
    // The match goes on while the database answers.
    const [[rating], { worn }] = await Promise.all([ctx.leaderboard("rating").scores([id]), lookOf(ctx, id)]);
    player.rating = rating ?? FIRST_RATING;
    player.back = worn;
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
    this.round += 1;
    this.dealt = [...this.state.players].map(([seat, player]) => ({ seat, player }));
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
    this.reward(ctx, winner);
  }

  /** Gold, scores and the webhook count together, and once for each round, even if the node dies in between. */
  private reward(ctx: Context<Types>, winner: Seated): void {
    const commit = ctx.commit(`round/${this.round}`);
    commit.add(winner.id, "gold", PRIZE, { reason: "won" }).submit("wins", winner.id, 1);
    // Fewer cards are better, and whoever has left is last.
    const rank = (seat: Seat): number => this.state.players.get(seat)?.hand.length ?? DECK.length;
    const changes = elo(this.dealt.map(({ seat, player }) => ({ ratings: player.rating, rank: rank(seat) })));
    this.dealt.forEach(({ player }, at) => {
      commit.submit("rating", player.id, changes[at]);
      player.rating += changes[at];
    });
    commit.webhook("studio", "round.won", { winner: winner.id, players: this.dealt.map(({ player }) => player.id) });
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
