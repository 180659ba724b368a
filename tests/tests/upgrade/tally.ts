// A `stored` match script that adds its inputs to a sum, like the test guest `ledger`. It has synced state, a schema of inputs, an
// audience and replays, a board, a job, a schedule and functions. The released version builds it, so it uses only what that version has.

import { defineSave, t } from "rookery";
import type { Context, Functions, Gates, Jobs, Leaderboards, Manifest, Match, Seat } from "rookery";

export const leaderboards = { best: { keep: "best" } } satisfies Leaderboards;
export const schedules = { leap: { cron: "0 3 29 2 *", job: "pay" } };
export const gates = { watch: () => true, replay: () => true } satisfies Gates;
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

// One row changes at a time, so the script puts patches.
const State = t.struct({ rows: t.map(t.int(), t.struct({ last: t.int() })) });

class Total {
  #value: number;

  constructor(value: number) {
    this.#value = value;
  }

  add(amount: number): number {
    return (this.#value += amount);
  }

  static {
    defineSave(Total, { save: (total) => total.#value, load: (value) => new Total(value) });
  }
}

export default class Tally implements Match {
  static manifest: Manifest = { name: "tally", maxPlayers: 10, maxSpectators: 1, durability: "stored" };
  static schema = State;
  static inputs = t.tagged({ add: t.struct({ add: t.int() }), count: t.struct({}), overdraw: t.struct({}) });

  state = State.create({ rows: new Map(Array.from({ length: 100 }, (_, key) => [key, { last: 0 }])) });
  total = new Total(0);
  // Not JSON, so that the engine's own way of saving fields is needed.
  shares = new Map<Seat, number>();

  join(_ctx: Context, { role }: { role: string }): void {
    if (role === "spectator") console.log("a spectator has come");
  }

  // It tells everyone once that somebody watches.
  timer(ctx: Context): void {
    if (ctx.watchers > 0) ctx.send("everyone", { watchers: ctx.watchers });
    else ctx.setTimer(1, 100);
  }

  message(ctx: Context, from: Seat, input: { type: "add"; add: number } | { type: "count" } | { type: "overdraw" }): void {
    if (input.type === "count") {
      this.timer(ctx);
      return;
    }
    if (input.type === "overdraw") {
      ctx.commit("debt").add(null, "gold", -1);
      ctx.mark("overdrawn");
      ctx.keepRecording(20);
      ctx.finish(this.total.add(0));
      return;
    }
    const sum = this.total.add(input.add);
    if (input.add >= 100) ctx.mark(`reached ${sum}`);
    this.state.rows.get(from)!.last = sum;
    this.shares.set(from, (this.shares.get(from) ?? 0) + input.add);
    ctx.send("everyone", { sum, share: this.shares.get(from) });
  }
}
