// The zone and the other seeded worlds of `scripts/bench game` in TypeScript; src/lib.rs has them in Rust. A match uses one of the two
// tables.

import { type Context, type Manifest, type Match, type Seat, type Setup, t } from "rookery";
import { RADIUS, World } from "./rules.ts";

const Row = t.struct({
  name: t.text(),
  x: t.fixed(1 / 16).smooth(),
  y: t.fixed(1 / 16).smooth(),
  angle: t.angle(8).smooth(),
  hp: t.int(),
  mark: t.int(),
});
const State = t.struct({ all: t.bySeat(Row), nearby: t.bySeat(Row).near("x", "y", { radius: RADIUS }) });

export default class Swarm implements Match<{ input: Uint8Array }> {
  static manifest: Manifest = { name: "swarm", durability: "memory", codec: "binary", maxPlayers: 500, tickHz: 20 };
  static schema = State;
  static classes = { World };

  state = State.create();
  world: World | undefined;

  start(_ctx: Context, { params }: Setup): void {
    this.world = new World(JSON.parse(new TextDecoder().decode(params as Uint8Array)));
    const table = this.world.params.near ? this.state.nearby : this.state.all;
    for (const [index, entity] of this.world.entities.entries()) table.set(index + 1, entity);
  }

  message(_ctx: Context, from: Seat, input: Uint8Array): void {
    this.world?.input(from, input);
  }

  tick(): void {
    this.world?.tick();
  }
}
