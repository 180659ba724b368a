// A match with many moving rows, for the Godot client's checks.

import { type Context, type Manifest, type Match, type Seat, t } from "rookery";

const coordinate = t.fixed(1 / 16).smooth();
const Bird = t.struct({ name: t.text(), hp: t.int(), x: coordinate, y: coordinate, angle: t.angle(12).smooth() });
const State = t.struct({ birds: t.map(t.int(), Bird).history(500), pages: t.list(t.text()) });

export default class Crowd implements Match {
  static manifest: Manifest = { name: "crowd", tickHz: 30, maxPlayers: 8 };
  static schema = State;

  state = State.create();
  ticks = 0;
  born = 0;

  start(_ctx: Context, { params }: { params: unknown }): void {
    const { birds = 0, pages = 0 } = (params ?? {}) as { birds?: number; pages?: number };
    while (this.born < birds) this.hatch();
    for (let page = 0; page < pages; page++) this.state.pages.push(`${page}:`.padEnd(10_000, "abcdefg"));
  }

  /** Answers with the position of a bird as the sender saw it (lag compensation). */
  message(ctx: Context, from: Seat, input: unknown): void {
    const { key = 0, x } = (input ?? {}) as { key?: number; x?: number };
    ctx.send([from], { drawn: x, seen: ctx.asSeen("birds", key)?.x, now: this.state.birds.get(key)?.x });
  }

  /** Every bird moves in each tick, one changes a field that is not smooth, and three a second are replaced. */
  tick(): void {
    this.ticks += 1;
    const { birds } = this.state;
    for (const [key, bird] of birds) {
      bird.angle = key + this.ticks * (0.03 + (key % 7) / 100);
      bird.x += 6 * Math.cos(bird.angle);
      bird.y += 6 * Math.sin(bird.angle);
      if (key % birds.size === this.ticks % birds.size) bird.hp += 1;
    }
    if (this.ticks % 10 === 0 && birds.delete(this.born - birds.size)) this.hatch();
  }

  private hatch(): void {
    this.state.birds.set(this.born, Bird.create({ name: `Bird ${this.born}` }));
    this.born += 1;
  }
}
