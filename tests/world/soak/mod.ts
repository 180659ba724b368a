// A mod that leaves something of each kind behind: a value, a counter, a score, a receipt and lines of its log.

import type { Context, Functions, Leaderboards, Manifest, Player, Seat } from "rookery";
import { VERSION } from "./edition.ts";

export const leaderboards = { points: { keep: "sum" } } satisfies Leaderboards;

export const functions = {
  greet(ctx) {
    ctx.commit.add(ctx.player.id, "greetings", 1);
    return VERSION;
  },
} satisfies Functions;

export default class Tally {
  /** The mod's manifest. `renamed` in ../mods/modders.mjs replaces the name. */
  static manifest: Manifest = { name: "template-game", version: VERSION, graceMs: 1500 };

  join(ctx: Context, { id }: Player): void {
    console.log(`${id} plays ${VERSION}`);
    ctx.commit().put(id, "visits", "last", VERSION).add(id, "visits", 1).submit("points", id, 1);
  }

  message(ctx: Context, from: Seat, input: unknown): void {
    ctx.send(from, input);
  }
}
