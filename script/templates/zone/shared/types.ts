// What the zones and their clients say to each other.

import type { Direction, Tile } from "./world.ts";

export interface Walker extends Tile {
  seat: number;
  name: string;
  gems: number;
}

export interface Types {
  input: { walk: Direction };
  data: { news: string };
  state: { view: { zone: string; walkers: Walker[]; gems: Tile[]; ghost: Tile } };
}
