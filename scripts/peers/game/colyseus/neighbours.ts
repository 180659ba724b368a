// Implements Rookery's visibility rule `near` for Colyseus, which has none built in. An entity becomes visible at the radius and invisible
// at 1.1 times it. A grid in typed arrays is sorted once a tick, and nothing is allocated for a viewer.

import { type Entity, RADIUS, SIDE } from "../../../../tests/guests/swarm/rules.ts";

const CELL = 256;
const COLUMNS = SIDE / CELL;
const cell = (place: number): number => Math.max(0, Math.min(COLUMNS - 1, Math.floor(place / CELL)));

export class Grid {
  entities: Entity[];
  /** The entities' indexes, sorted by grid cell. */
  order: Uint32Array;
  /** Where each cell begins in `order`. */
  starts = new Uint32Array(COLUMNS * COLUMNS + 1);

  constructor(entities: Entity[]) {
    this.entities = entities;
    this.order = new Uint32Array(entities.length);
  }

  sort(): void {
    const { entities, order, starts } = this;
    starts.fill(0);
    for (const { x, y } of entities) starts[cell(y) * COLUMNS + cell(x)]++;
    for (let at = 1; at < starts.length; at++) starts[at] += starts[at - 1];
    for (let index = 0; index < entities.length; index++) {
      order[--starts[cell(entities[index].y) * COLUMNS + cell(entities[index].x)]] = index;
    }
  }
}

/** Tracks which entities one entity can see, and reports those that enter and leave its sight. */
export class Sight {
  grid: Grid;
  eye: Entity;
  enter: (index: number) => void;
  leave: (index: number) => void;
  seen: number[] = [];
  sees: Uint8Array;

  constructor(grid: Grid, own: number, enter: Sight["enter"], leave: Sight["leave"]) {
    this.grid = grid;
    this.eye = grid.entities[own];
    this.enter = enter;
    this.leave = leave;
    this.sees = new Uint8Array(grid.entities.length);
  }

  look(): void {
    const { seen, sees, eye } = this;
    const { order, starts } = this.grid;
    for (let at = seen.length - 1; at >= 0; at--) {
      const index = seen[at];
      if (this.within(index, 1.1 * RADIUS)) continue;
      sees[index] = 0;
      seen[at] = seen[seen.length - 1];
      seen.pop();
      this.leave(index);
    }
    const left = cell(eye.x - RADIUS);
    const right = cell(eye.x + RADIUS);
    for (let row = cell(eye.y - RADIUS), last = cell(eye.y + RADIUS); row <= last; row++) {
      for (let at = starts[row * COLUMNS + left], end = starts[row * COLUMNS + right + 1]; at < end; at++) {
        const index = order[at];
        if (sees[index] || !this.within(index, RADIUS)) continue;
        sees[index] = 1;
        seen.push(index);
        this.enter(index);
      }
    }
  }

  within(index: number, radius: number): boolean {
    const x = this.grid.entities[index].x - this.eye.x;
    const y = this.grid.entities[index].y - this.eye.y;
    return x * x + y * y <= radius * radius;
  }
}
