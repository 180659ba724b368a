// 100 bodies in a box, stirred by a paddle so that none falls asleep, simulated by planck.

import { type Body, Box, Chain, Circle, World } from "planck";
import type { Context, Manifest, Match } from "rookery";

const STEP_S = 1 / 30;

export default class Game implements Match {
  static manifest: Manifest = { name: "planck", durability: "stored", tickHz: 30 };
  /** A random number that identifies this run of the match. It changes if the match is restarted from scratch. */
  run = Math.random();
  steps = 0;
  world = new World({ gravity: { x: 0, y: -10 } });
  /** The paddle that stirs the bodies. It turns by one radian a second. */
  paddle = this.world.createBody({ type: "kinematic", position: { x: 0, y: 5 }, angularVelocity: 1 });
  bodies: Body[] = [];

  start(): void {
    const corners = [-15, 15, 15, -15].map((x, index) => ({ x, y: index < 2 ? 0 : 30 }));
    this.world.createBody().createFixture(new Chain(corners, true));
    this.paddle.createFixture(new Box(4, 0.3));
    for (let index = 0; index < 100; index++) {
      const body = this.world.createDynamicBody({ x: (index % 20) * 1.4 - 13.5 + Math.random() / 4, y: 12 + Math.floor(index / 20) * 1.5 });
      body.createFixture(index % 2 ? new Circle(0.5) : new Box(0.5, 0.5), { density: 1, friction: 0.3, restitution: 0.2 });
      this.bodies.push(body);
    }
  }

  tick(ctx: Context): void {
    this.world.step(STEP_S);
    const places = this.bodies.map((body) => [body.getPosition().x, body.getPosition().y].map((at) => Math.round(at * 100)));
    ctx.publish("world", { run: this.run, steps: ++this.steps, simulatedS: this.paddle.getAngle(), places });
  }
}
