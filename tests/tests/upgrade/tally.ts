// A `stored` script that adds as the guest `ledger` does, and has a board, a job, a schedule and functions. The released version builds
// it, so it uses only what that version has.

import type { Context, Functions, Jobs, Leaderboards, Manifest, Match, Seat } from "rookery";

export const leaderboards = { best: { keep: "best" } } satisfies Leaderboards;
export const schedules = { leap: { cron: "0 3 29 2 *", job: "pay" } };
export const jobs = {
  pay(ctx) {
    ctx.commit.add(null, "paid", 1);
  },
} satisfies Jobs;
export const functions = {
  // An answer of this length counts against the player's receipts.
  stamp(ctx) {
    ctx.commit.add(ctx.player!.id, "stamps", 1);
    return "stamped ".repeat(40);
  },
  async top(ctx) {
    const { entries } = await ctx.leaderboard("best").top({ limit: 10 });
    return entries.map(({ name, score }) => ({ name, score }));
  },
} satisfies Functions;

export default class Tally implements Match {
  static manifest: Manifest = { name: "tally", maxPlayers: 10, durability: "stored" };

  sum = 0;
  // Not JSON, so that the engine's own way of saving fields is needed.
  shares = new Map<Seat, number>();

  message(ctx: Context, from: Seat, input: unknown): void {
    if (input === "overdraw") {
      ctx.commit("debt").add(null, "gold", -1);
      ctx.finish(this.sum);
      return;
    }
    const add = (input as { add?: number } | null)?.add ?? 0;
    this.sum += add;
    this.shares.set(from, (this.shares.get(from) ?? 0) + add);
    ctx.send("everyone", { sum: this.sum, share: this.shares.get(from) });
  }
}
