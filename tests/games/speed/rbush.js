// 500 boxes move, are loaded into a new tree of rbush, and each looks for its neighbours.

import RBush from "rbush";
import { seeded } from "./random.js";

export default function begin() {
  const random = seeded(6);
  const movers = Array.from({ length: 500 }, () => ({ x: random() * 1000, y: random() * 1000 }));
  const around = ({ x, y }, reach) => ({ minX: x - reach, minY: y - reach, maxX: x + reach, maxY: y + reach });
  return () => {
    for (const mover of movers) {
      mover.x += random() * 4 - 2;
      mover.y += random() * 4 - 2;
    }
    const tree = new RBush().load(movers.map((mover) => around(mover, 5)));
    return movers.reduce((sum, mover) => sum + tree.search(around(mover, 40)).length, 0);
  };
}
