// What the match and its clients say to each other, besides the state.

import { type Infer, t } from "rookery";

const axis = t.float().min(-1).max(1);

/** One input for each step of the client. The match gets only those that fit. */
export const Inputs = t.tagged({ run: t.struct({ x: axis, y: axis, kick: t.bool() }) });
export type Controls = Infer<typeof Inputs>;

export interface Types {
  input: Controls;
}
