// What the match and its clients say to each other, besides the state.

import type { Infer } from "rookery";
import type { State } from "./state.ts";

/** One for each step of the client. */
export interface Controls {
  /** The thrust, from -1 to 1 each. */
  x: number;
  y: number;
  /** Where the gun points, in radians. */
  aim: number;
  fire: boolean;
}

export interface Types {
  input: Controls;
  data: { news: string };
  /** Gives `ctx.asSeen` its types. */
  synced: Infer<typeof State>;
}
