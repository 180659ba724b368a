// The reference game of `scripts/bench game` in TypeScript (src/lib.rs in Rust). Ten players steer among fifty wanderers, all visible.

import { type Context, type Manifest, type Match, type Player, type Seat, t } from "rookery";
import { type Body, newcomer, PLAYER_KEYS, steer, tick, wanderers } from "./rules.ts";

const Row = t.struct({ x: t.fixed(1 / 16).smooth(), y: t.fixed(1 / 16).smooth(), hp: t.int(), mark: t.int() });
const State = t.struct({ bodies: t.map(t.int(), Row) });

export default class Wanderers implements Match<{ input: Uint8Array }> {
  static manifest: Manifest = { name: "wanderers", durability: "memory", codec: "binary", maxPlayers: 10, tickHz: 20 };
  static schema = State;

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

  message(_ctx: Context, from: Seat, input: Uint8Array): void {
    const body = this.players.get(from);
    if (body) steer(body, input);
  }

  tick(): void {
    tick(this.bodies, this.players.values());
  }
}
