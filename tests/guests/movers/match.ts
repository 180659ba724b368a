// The game of `scripts/bench scripts` in TypeScript. src/lib.rs beside it is the same game in Rust.

import type { Context, Manifest, Match, Seat } from "rookery";
import { move, spawn } from "./movers.ts";

export default class Movers implements Match {
  static manifest: Manifest = { name: "movers", durability: "memory", maxPlayers: 10, tickHz: 10 };

  movers = spawn();

  message(ctx: Context, from: Seat, input: unknown): void {
    ctx.send(from, input);
  }

  tick(_ctx: Context, elapsedMs: number): void {
    move(this.movers, elapsedMs);
  }
}
