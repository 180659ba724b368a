// A step of planck with 100 bodies that a paddle stirs.

import { Box, Chain, Circle, World } from "planck";
import { seeded } from "./random.js";

export default function begin() {
  const random = seeded(2);
  const world = new World({ gravity: { x: 0, y: -10 } });
  const corners = [-15, 15, 15, -15].map((x, index) => ({ x, y: index < 2 ? 0 : 30 }));
  world.createBody().createFixture(new Chain(corners, true));
  world.createBody({ type: "kinematic", position: { x: 0, y: 5 }, angularVelocity: 1 }).createFixture(new Box(4, 0.3));
  const bodies = Array.from({ length: 100 }, (_, index) => {
    const body = world.createDynamicBody({ x: (index % 20) * 1.4 - 13.5 + random() / 4, y: 1 + Math.floor(index / 20) * 1.2 });
    body.createFixture(index % 2 ? new Circle(0.5) : new Box(0.5, 0.5), { density: 1, friction: 0.3, restitution: 0.2 });
    return body;
  });
  return () => {
    world.step(1 / 30);
    return bodies.reduce((sum, body) => sum + body.getPosition().y, 0);
  };
}
