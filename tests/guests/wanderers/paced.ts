// The reference game of `scripts/bench game`, written as the template `realtime` is: an input is a step, which is paced and checked.

import { type Context, type Infer, type Manifest, type Match, type Player, type Seat, t } from "rookery";
import { type Body, newcomer, PLAYER_KEYS, tick, turn, wanderers } from "./rules.ts";

const Row = t.struct({ x: t.fixed(1 / 16).smooth(), y: t.fixed(1 / 16).smooth(), hp: t.int(), mark: t.int() });
const State = t.struct({ bodies: t.map(t.int(), Row) });

const Direction = t.int().min(0).max(100);
const Inputs = t.tagged({ steer: t.struct({ dx: Direction, dy: Direction, mark: t.int().min(0).max(255) }) });
type Controls = Infer<typeof Inputs>;

export default class Paced implements Match<{ input: Controls }> {
  static manifest: Manifest = { name: "wanderers", durability: "memory", maxPlayers: 10, tickHz: 20, pace: true };
  static schema = State;
  static inputs = Inputs;

  state = State.create();
  bodies: Body[] = [];
  players = new Map<Seat, Body>();

  start(): void {
    this.bodies = wanderers();
    for (const [key, body] of this.bodies.entries()) this.state.bodies.set(key, body);
  }

  join(_ctx: Context, { seat }: Player): void {
    const body = newcomer();
    this.bodies.push(body);
    this.players.set(seat, body);
    this.state.bodies.set(PLAYER_KEYS + seat, body);
  }

  message(_ctx: Context, from: Seat, { dx, dy, mark }: Controls): void {
    const body = this.players.get(from);
    if (body) turn(body, dx, dy, mark);
  }

  tick(): void {
    tick(this.bodies, this.players.values());
  }
}
