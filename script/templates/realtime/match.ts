// A race. Clients send their controls; only the match says where a car is.

import type { Context, Manifest, Match, Player, Seat } from "rookery";
import { drive, lapsOf, onGrid, STEP_MS } from "./shared/driving.ts";
import type { Racer, Types } from "./shared/types.ts";

// Change this while you play.
const LAPS = 3;
const COUNTDOWN_MS = 3000;
/** Inputs that were held up may come at once, but no more than those of this time. */
const CATCH_UP_MS = 1000;

export default class Race implements Match<Types> {
  static manifest: Manifest = { name: "template-game", tickHz: 20, maxPlayers: 8, durability: "replicated" };

  racers = new Map<Seat, Racer>();
  /** Up to when each car has driven. Sending more inputs makes nobody faster. */
  drivenMs = new Map<Seat, number>();
  startsAtMs = COUNTDOWN_MS;

  join(_ctx: Context<Types>, { seat, name }: Player): void {
    this.racers.set(seat, { seat, name, wins: 0, step: 0, ...onGrid(this.racers.size) });
  }

  leave(_ctx: Context<Types>, seat: Seat): void {
    this.racers.delete(seat);
    this.drivenMs.delete(seat);
  }

  message(ctx: Context<Types>, from: Seat, input: Types["input"]): void {
    const racer = this.racers.get(from);
    if (!racer || !Number.isInteger(input?.step) || typeof input.turn !== "number" || Math.abs(input.turn) > 1) return;
    racer.step = input.step;
    const drivenMs = Math.max(this.drivenMs.get(from) ?? 0, this.startsAtMs, ctx.nowMs - CATCH_UP_MS);
    if (drivenMs > ctx.nowMs) return;
    this.drivenMs.set(from, drivenMs + STEP_MS);
    drive(racer, input);
    if (lapsOf(racer) >= LAPS) this.win(ctx, racer);
  }

  tick(ctx: Context<Types>): void {
    const countdown = Math.max(0, Math.ceil((this.startsAtMs - ctx.nowMs) / 1000));
    ctx.publish("race", { laps: LAPS, countdown, racers: [...this.racers.values()] });
  }

  private win(ctx: Context<Types>, winner: Racer): void {
    winner.wins += 1;
    console.log(`${winner.name} wins in ${((ctx.nowMs - this.startsAtMs) / 1000).toFixed(1)} s`);
    ctx.send("everyone", { winner: winner.name });
    // The last one starts in front.
    const order = [...this.racers.values()].sort((one, other) => one.passed - other.passed);
    for (const [place, racer] of order.entries()) Object.assign(racer, onGrid(place));
    this.startsAtMs = ctx.nowMs + COUNTDOWN_MS;
  }
}
