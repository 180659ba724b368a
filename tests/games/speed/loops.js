// The loops of the reference game: 60 bodies move, and each of ten players is tested against each. A step is 100 ticks.

import { seeded } from "./random.js";

export default function begin() {
  const random = seeded(1);
  const body = (id) => ({ id, x: random() * 1000, y: random() * 1000, dx: random() - 0.5, dy: random() - 0.5, hp: 100 });
  const bodies = Array.from({ length: 60 }, (_, id) => body(id));
  const seats = new Map(bodies.slice(50).map((player) => [player.id, player]));
  const tick = () => {
    for (const b of bodies) {
      b.x = (b.x + b.dx * 10 + 1000) % 1000;
      b.y = (b.y + b.dy * 10 + 1000) % 1000;
    }
    for (const p of seats.values()) {
      for (const b of bodies) {
        const x = p.x - b.x;
        const y = p.y - b.y;
        if (p !== b && x * x + y * y < 400) b.hp = b.hp > 0 ? b.hp - 1 : 100;
      }
    }
  };
  return () => {
    for (let count = 0; count < 100; count++) tick();
    return bodies.reduce((sum, b) => sum + b.hp + b.x, 0);
  };
}
