// match.ts
import type { Context, Leaderboards, Manifest, Match, Player, Seat } from "rookery";
import { HEIGHT, move, type Point, type Steer, touches, WIDTH } from "./shared/rules.ts";
import { Dot, Gem, Inputs, State } from "./shared/state.ts";

type Types = { input: Steer; result: { winner: string } };

const GOAL = 10;
const GEMS = 5;

export const leaderboards = { wins: { keep: "sum" } } satisfies Leaderboards;

export default class Gems implements Match<Types> {
  static manifest: Manifest = {
    name: "gems",
    maxPlayers: 4,
    tickHz: 20,
    pace: true,
    quickPlay: false,
  };
  static schema = State;
  static inputs = Inputs;

  state = State.create();
  nextGem = 1;

  join(ctx: Context<Types>, { seat, id, name }: Player): void {
    this.state.dots.set(seat, Dot.create({ id, name, ...randomSpot(ctx) }));
  }

  leave(_ctx: Context<Types>, seat: Seat): void {
    this.state.dots.delete(seat);
  }

  message(_ctx: Context<Types>, from: Seat, input: Steer): void {
    const dot = this.state.dots.get(from);
    if (dot) Dot.step(dot, input, move);
  }

  tick(ctx: Context<Types>): void {
    const { dots, gems } = this.state;
    for (const dot of dots.values()) {
      for (const [key, gem] of gems) {
        if (!touches(dot, gem)) continue;
        gems.delete(key);
        dot.score += 1;
      }
    }
    while (gems.size < GEMS) {
      gems.set(this.nextGem++, Gem.create(randomSpot(ctx)));
    }
    const winner = [...dots.values()].find((dot) => dot.score >= GOAL);
    if (winner) {
      const commit = ctx.commit("rewards");
      for (const dot of dots.values()) commit.add(dot.id, "coins", dot.score);
      commit.submit("wins", winner.id, 1);
      ctx.finish({ winner: winner.name });
    }
  }
}

function randomSpot({ random }: Context<Types>): Point {
  return { x: 40 + random.below(WIDTH - 80), y: 40 + random.below(HEIGHT - 80) };
}
