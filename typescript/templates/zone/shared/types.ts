// What the zones and their clients say to each other, besides the state.

import type { Direction } from "./world.ts";

export interface Types {
  input: { walk: Direction };
  data: { news: string };
}
