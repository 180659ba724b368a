// A `stored` script that adds as the guest `ledger` does, and has a board, a job and a schedule. The released version builds it, so it
// uses only what that version has.

import type { Context, Jobs, Leaderboards, Manifest, Match, Seat } from "rookery";

export const leaderboards = { best: { keep: "best" } } satisfies Leaderboards;
export const schedules = { leap: { cron: "0 3 29 2 *", job: "pay" } };
export const jobs = {
  pay(ctx) {
    ctx.commit.add(null, "paid", 1);
  },
} satisfies Jobs;

export default class Tally implements Match {
  static manifest: Manifest = { name: "tally", maxPlayers: 10, durability: "stored" };

  sum = 0;
  // Not JSON, so that the engine's own way of saving fields is needed.
  shares = new Map<Seat, number>();

  message(ctx: Context, from: Seat, input: unknown): void {
    const add = (input as { add?: number } | null)?.add ?? 0;
    this.sum += add;
    this.shares.set(from, (this.shares.get(from) ?? 0) + add);
    ctx.send("everyone", { sum: this.sum, share: this.shares.get(from) });
  }
}
