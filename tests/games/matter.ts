// 100 bodies in a box whose gravity turns, so that they keep moving, simulated by matter-js.

import { Bodies, type Body, Composite, Engine } from "matter-js";
import type { Context, Manifest, Match } from "rookery";

const STEP_MS = 1000 / 60;

export default class Game implements Match {
  static manifest: Manifest = { name: "matter", durability: "stored", tickHz: 30 };
  /** A random number that identifies this run of the match. It changes if the match is restarted from scratch. */
  run = Math.random();
  steps = 0;
  engine = Engine.create();
  bodies: Body[] = [];

  start(): void {
    const wall = (x: number, y: number): Body => Bodies.rectangle(x, y, 1000, 1000, { isStatic: true });
    for (let index = 0; index < 100; index++) {
      const [x, y] = [40 + (index % 20) * 38 + Math.random() * 4, 100 + Math.floor(index / 20) * 40];
      this.bodies.push(index % 2 ? Bodies.polygon(x, y, 6, 15) : Bodies.rectangle(x, y, 26, 26));
    }
    Composite.add(this.engine.world, [wall(-500, 400), wall(1300, 400), wall(400, -500), wall(400, 1300), ...this.bodies]);
  }

  tick(ctx: Context): void {
    Object.assign(this.engine.gravity, { x: Math.sin(this.steps / 200), y: Math.cos(this.steps / 200) });
    Engine.update(this.engine, STEP_MS);
    const places = this.bodies.map(({ position }) => [Math.round(position.x), Math.round(position.y)]);
    ctx.publish("world", { run: this.run, steps: ++this.steps, simulatedS: this.engine.timing.timestamp / 1000, places });
  }
}
