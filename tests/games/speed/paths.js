// A* with a binary heap, between two cells of a grid of 96 by 96 of which a quarter are walls.

import { seeded } from "./random.js";

const SIDE = 96;
const STEPS = [
  [1, 0],
  [0, 1],
  [-1, 0],
  [0, -1],
];

class Heap {
  items = [];

  push(item) {
    const { items } = this;
    let at = items.length;
    while (at > 0 && items[(at - 1) >> 1].cost > item.cost) {
      items[at] = items[(at - 1) >> 1];
      at = (at - 1) >> 1;
    }
    items[at] = item;
  }

  pop() {
    const { items } = this;
    const [top, last] = [items[0], items.pop()];
    let at = 0;
    for (let child = 1; child < items.length; child = 2 * at + 1) {
      if (child + 1 < items.length && items[child + 1].cost < items[child].cost) child++;
      if (items[child].cost >= last.cost) break;
      items[at] = items[child];
      at = child;
    }
    if (items.length > 0) items[at] = last;
    return top;
  }
}

function distance(walls, from, to) {
  const [best, open] = [new Map([[from.y * SIDE + from.x, 0]]), new Heap()];
  open.push({ ...from, walked: 0, cost: 0 });
  while (open.items.length > 0) {
    const cell = open.pop();
    if (cell.x === to.x && cell.y === to.y) return cell.walked;
    for (const [dx, dy] of STEPS) {
      const x = cell.x + dx;
      const y = cell.y + dy;
      const walked = cell.walked + 1;
      if (x < 0 || y < 0 || x >= SIDE || y >= SIDE || walls[y * SIDE + x] || (best.get(y * SIDE + x) ?? Infinity) <= walked) continue;
      best.set(y * SIDE + x, walked);
      open.push({ x, y, walked, cost: walked + Math.abs(to.x - x) + Math.abs(to.y - y) });
    }
  }
  return -1;
}

export default function begin() {
  const random = seeded(5);
  const walls = Uint8Array.from({ length: SIDE * SIDE }, () => random() < 0.25);
  const cell = (left) => ({ x: left + Math.floor(random() * 8), y: Math.floor(random() * SIDE) });
  return () => distance(walls, cell(0), cell(SIDE - 8));
}
