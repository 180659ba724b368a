// Crazy Eights for two to four. The stock never leaves the server, and each hand goes to its own seat only: see shared/state.ts.

import { type Context, elo, type Gates, type Leaderboards, type Manifest, type Match, type Player, type Seat } from "rookery";
import { type Card, DECK, fits, rankOf, suitOf, WILD } from "./shared/cards.ts";
import { Seated, State } from "./shared/state.ts";
import { type Input, Inputs, type Types } from "./shared/types.ts";
import { lookOf } from "./shop.ts";

export { functions } from "./shop.ts";

// Change these while you play.
export const TURN_SECONDS = 20;
export const HAND_SIZE = 5;
export const PRIZE = 10;
const FIRST_RATING = 1000;

export const leaderboards = {
  rating: { keep: "sum", initial: FIRST_RATING },
  wins: { keep: "sum", period: "week" },
} satisfies Leaderboards;

export const gates = {
  /**
   * The gate that runs before a player is seated, and loads their rating and card back. It may wait for the database. The match's `join`
   * gets the returned `data` in place of the client's.
   */
  async join(ctx, { role }) {
    if (role === "spectator") return;
    const { id } = ctx.player;
    const [[rating], { worn }] = await Promise.all([ctx.leaderboard("rating").scores([id]), lookOf(ctx, id)]);
    return { data: { rating: rating ?? FIRST_RATING, back: worn } };
  },
} satisfies Gates;

export default class Eights implements Match<Types> {
  static manifest: Manifest = {
    name: "template-game",
    minPlayers: 2,
    maxPlayers: 4,
    joinsAwait: "start",
    maxSpectators: 20,
    // A phone that was locked for a moment keeps its seat.
    graceMs: 60_000,
  };
  static schema = State;
  static inputs = Inputs;

  /** The synced state. Every client has a live copy of the part that it may see. The match's other fields stay on the server. */
  state = State.create();
  stock: Card[] = [];
  pile: Card[] = [];
  round = 0;
  turnTimer = 0;
  /** The players who were dealt into this round, including those who have since left. */
  dealt: { seat: Seat; player: Seated }[] = [];

  join(ctx: Context<Types>, { seat, id, name, role }: Player, data: unknown): void {
    if (role === "spectator") return;
    const { rating, back } = data as Pick<Seated, "rating" | "back">;
    this.state.players.set(seat, Seated.create({ id, name, rating, back }));
    this.label(ctx);
  }

  leave(ctx: Context<Types>, seat: Seat): void {
    const player = this.state.players.get(seat);
    if (!player) return;
    this.state.players.delete(seat);
    this.label(ctx);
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

  /** Moves for a player whose time is up: plays the first card that fits, or else draws one. */
  timeUp(ctx: Context<Types>): void {
    const card = this.state.players.get(this.state.turn)?.hand.find((card) => this.fits(card));
    this.message(ctx, this.state.turn, card ? { type: "play", card, suit: suitOf(card) } : { type: "draw" });
  }

  /** Applies a player's input, or returns the reason why it is not allowed. */
  private act(ctx: Context<Types>, seat: Seat, input: Input): string | undefined {
    const player = this.state.players.get(seat);
    if (!player) return "Spectators only watch";
    if (input.type === "ready") {
      if (this.state.turn) return "The round has begun";
      player.isReady = true;
      this.dealIfReady(ctx);
    } else if (seat !== this.state.turn) return "It is not your turn";
    else if (input.type === "draw") {
      this.draw(ctx, player);
      this.passTurn(ctx);
    } else {
      const { card } = input;
      if (!player.hand.includes(card)) return "You do not have that card";
      if (!this.fits(card)) return "That card does not fit";
      const suit = rankOf(card) === WILD ? input.suit : suitOf(card);
      if (!suit) return "An eight names a suit";
      player.hand = player.hand.filter((other) => other !== card);
      this.pile.push(card);
      this.state.suit = suit;
      if (player.hand.length === 0) this.endRound(ctx, player);
      else this.passTurn(ctx);
    }
    return undefined;
  }

  private fits(card: Card): boolean {
    return fits(card, this.pile[this.pile.length - 1], this.state.suit);
  }

  private draw(ctx: Context<Types>, player: Seated): void {
    if (this.stock.length === 0) this.stock = ctx.random.shuffle(this.pile.splice(0, this.pile.length - 1));
    player.hand.push(...this.stock.splice(0, 1));
  }

  /** Deals a new round if there are at least two players and all are ready. */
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
    this.giveTurn(ctx, ctx.random.pick([...this.state.players.keys()]) ?? 0);
    ctx.setJoinable(false);
  }

  private passTurn(ctx: Context<Types>): void {
    const seats = [...this.state.players.keys()];
    this.giveTurn(ctx, seats.find((seat) => seat > this.state.turn) ?? seats[0]);
  }

  private giveTurn(ctx: Context<Types>, seat: Seat): void {
    this.state.turn = seat;
    this.state.clock = { endsAt: Date.now() + TURN_SECONDS * 1000, seconds: TURN_SECONDS };
    clearTimeout(this.turnTimer);
    this.turnTimer = ctx.after(TURN_SECONDS * 1000, "timeUp");
  }

  private endRound(ctx: Context<Types>, winner: Seated): void {
    winner.wins += 1;
    this.state.winner = winner.name;
    this.state.turn = 0;
    clearTimeout(this.turnTimer);
    ctx.setJoinable(true);
    this.reward(ctx, winner);
  }

  /** Commits the winner's gold, the scores and the webhook in one transaction. Its key applies it once per round, even if the node dies. */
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

  /** Sets the match's label, so that the lobby lists the table under the name of the player who has sat there longest. */
  private label(ctx: Context<Types>): void {
    const [first] = this.state.players.values();
    ctx.setLabel(first ? { host: first.name } : {});
  }

  /** Copies the public facts about the hidden cards into the synced state: the hand sizes, the top card and the size of the stock. */
  private show(): void {
    for (const player of this.state.players.values()) player.cards = player.hand.length;
    this.state.top = this.pile.at(-1);
    this.state.stock = this.stock.length;
  }
}
