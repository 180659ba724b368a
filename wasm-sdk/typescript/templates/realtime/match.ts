// A racing game. Clients send only their controls, and the match decides where each car is.

import type { Context, Gates, Manifest, Match, Player, Seat } from "rookery";
import { drive, lapsOf, onGrid, STEP_HZ } from "./shared/driving.ts";
import { Racer, State } from "./shared/state.ts";
import { type Controls, Inputs, type Types } from "./shared/types.ts";

// Change this while you play.
const LAPS = 3;
const COUNTDOWN_SECONDS = 3;

/** Anyone may watch a race, from any seat. Without this gate nobody may. */
export const gates = { watch: () => ({ seats: "all" }) } satisfies Gates;

export default class Race implements Match<Types> {
  static manifest: Manifest = {
    name: "template-game",
    tickHz: STEP_HZ,
    // Each car makes one step in each tick, however unevenly its inputs arrive. Sending more of them makes nobody faster.
    pace: true,
    maxPlayers: 8,
    comeBack: true,
    joinsAwait: "start",
    failingPlayers: "remove",
  };
  static schema = State;
  static inputs = Inputs;

  /** The synced state, of which every client has a live copy. Any other field stays on the server. */
  state = State.create();

  start(ctx: Context<Types>): void {
    this.countDown(ctx, COUNTDOWN_SECONDS);
  }

  join(_ctx: Context<Types>, { seat, name }: Player): void {
    this.state.racers.set(seat, { name, wins: 0, ...onGrid(this.state.racers.size) });
  }

  leave(_ctx: Context<Types>, seat: Seat): void {
    this.state.racers.delete(seat);
  }

  message(ctx: Context<Types>, from: Seat, input: Controls): void {
    const racer = this.state.racers.get(from);
    if (!racer || this.state.countdown > 0) return;
    // This drives and then rounds to the schema, as the client's prediction does.
    Racer.step(racer, input, drive);
    if (lapsOf(racer) >= LAPS) this.win(ctx, racer);
  }

  tick(): void {
    this.state.laps = LAPS;
  }

  countDown(ctx: Context<Types>, seconds: number): void {
    this.state.countdown = seconds;
    if (seconds > 0) ctx.after(1000, "countDown", seconds - 1);
  }

  private win(ctx: Context<Types>, winner: Racer): void {
    winner.wins += 1;
    console.log(`${winner.name} wins`);
    ctx.send("everyone", { winner: winner.name });
    // The last one starts in front.
    const order = [...this.state.racers.values()].sort((one, other) => one.passed - other.passed);
    for (const [place, racer] of order.entries()) Object.assign(racer, onGrid(place));
    this.countDown(ctx, COUNTDOWN_SECONDS);
  }
}
