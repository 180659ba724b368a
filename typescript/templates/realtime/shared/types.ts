// What the match and its clients say to each other, besides the state.

import type { Controls } from "./driving.ts";

export interface Types {
  /** One for each step of the client. */
  input: Controls;
  data: { winner: string };
}
