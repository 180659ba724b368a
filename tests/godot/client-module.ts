// The module against which tests/godot/client.mjs runs the Godot client.

import { type Context, type Functions, type Leaderboards, type Player, Refusal, type Seat, type Setup, t } from "rookery";

export const leaderboards = { points: { keep: "best" } } satisfies Leaderboards;

export const functions = {
  echo: (_ctx, data: unknown) => data,
  score(ctx, points: number) {
    if (points < 0) throw new Refusal("no cheating");
    ctx.commit.submit("points", ctx.player.id, points);
  },
} satisfies Functions;

const State = t.struct({ count: t.int(), pages: t.list(t.text()) });

type Input = { add?: number; echo?: unknown; publish?: unknown; finish?: unknown };

export default class Tally {
  static manifest = { name: "tally", durability: "replicated", maxPlayers: 4 } as const;
  static schema = State;
  state = State.create();

  start(_ctx: Context, { params }: Setup) {
    const pages = (params as { pages?: number } | null)?.pages ?? 0;
    for (let page = 0; page < pages; page++) this.state.pages.push(`${page}`.padEnd(1000, "x"));
  }

  join(ctx: Context, player: Player, data: unknown) {
    if (data === "rude") throw new Refusal("mind your manners");
    ctx.send(player.seat, { welcome: player.seat });
  }

  message(ctx: Context, seat: Seat, input: Input) {
    if (input.add) {
      this.state.count += input.add;
      ctx.send(seat, this.state.count);
    }
    if ("echo" in input) ctx.send(seat, input.echo);
    if ("publish" in input) ctx.publish("motto", input.publish);
    if ("finish" in input) ctx.finish(input.finish);
  }
}
