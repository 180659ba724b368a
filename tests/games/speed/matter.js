// A step of matter-js with 100 bodies in a box whose gravity turns.

import Matter from "matter-js";
import { seeded } from "./random.js";

const { Bodies, Composite, Engine } = Matter;

export default function begin() {
  const random = seeded(3);
  const engine = Engine.create();
  const wall = (x, y) => Bodies.rectangle(x, y, 1000, 1000, { isStatic: true });
  const bodies = Array.from({ length: 100 }, (_, index) => {
    const [x, y] = [40 + (index % 20) * 38 + random() * 4, 660 + Math.floor(index / 20) * 30];
    return index % 2 ? Bodies.polygon(x, y, 6, 15) : Bodies.rectangle(x, y, 26, 26);
  });
  Composite.add(engine.world, [wall(-500, 400), wall(1300, 400), wall(400, -500), wall(400, 1300), ...bodies]);
  let steps = 0;
  return () => {
    Object.assign(engine.gravity, { x: Math.sin(steps / 200), y: Math.cos(steps++ / 200) });
    Engine.update(engine, 1000 / 60);
    return bodies.reduce((sum, body) => sum + body.position.y, 0);
  };
}
