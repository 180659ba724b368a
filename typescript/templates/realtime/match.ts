// A race. Clients send their controls; only the match says where a car is.

import type { Context, Manifest, Match, Player, Seat } from "rookery";
import { drive, lapsOf, onGrid, STEP_HZ } from "./shared/driving.ts";
import { Racer, State } from "./shared/state.ts";
import type { Types } from "./shared/types.ts";

// Change this while you play.
const LAPS = 3;
const COUNTDOWN_MS = 3000;
/** Inputs that were held up may come at once, but no more than those of this time. */
const CATCH_UP_MS = 1000;

export default class Race implements Match<Types> {
  static manifest: Manifest = { name: "template-game", tickHz: 20, maxPlayers: 8, durability: "replicated", accepts: "namespace" };
  static schema = State;

  /** Every client has a live copy of this. The other fields stay on the server. */
  state = State.create();
  /** Up to when each car has driven. Sending more inputs makes nobody faster. */
  drivenMs = new Map<Seat, number>();
  startsAtMs = COUNTDOWN_MS;

  join(_ctx: Context<Types>, { seat, name }: Player): void {
    this.state.racers.set(seat, { name, wins: 0, ...onGrid(this.state.racers.size) });
  }

  leave(_ctx: Context<Types>, seat: Seat): void {
    this.state.racers.delete(seat);
    this.drivenMs.delete(seat);
  }

  message(ctx: Context<Types>, from: Seat, input: Types["input"]): void {
    const racer = this.state.racers.get(from);
    if (!racer || typeof input?.turn !== "number" || Math.abs(input.turn) > 1) return;
    const drivenMs = Math.max(this.drivenMs.get(from) ?? 0, this.startsAtMs, ctx.nowMs - CATCH_UP_MS);
    if (drivenMs > ctx.nowMs) return;
    this.drivenMs.set(from, drivenMs + 1000 / STEP_HZ);
    // This drives and then rounds to the schema, as the client's prediction does.
    Racer.step(racer, input, drive);
    if (lapsOf(racer) >= LAPS) this.win(ctx, racer);
  }

  tick(ctx: Context<Types>): void {
    const countdown = Math.max(0, Math.ceil((this.startsAtMs - ctx.nowMs) / 1000));
    this.state.countdown = countdown;
    this.state.laps = LAPS;
  }

  private win(ctx: Context<Types>, winner: Racer): void {
    winner.wins += 1;
    console.log(`${winner.name} wins in ${((ctx.nowMs - this.startsAtMs) / 1000).toFixed(1)} s`);
    ctx.send("everyone", { winner: winner.name });
    // The last one starts in front.
    const order = [...this.state.racers.values()].sort((one, other) => one.passed - other.passed);
    for (const [place, racer] of order.entries()) Object.assign(racer, onGrid(place));
    this.startsAtMs = ctx.nowMs + COUNTDOWN_MS;
  }
}
