// Defines the inputs and messages that the match and its clients exchange, besides the synced state.

import { type Infer, t } from "rookery";

const axis = t.float().min(-1).max(1);

/** The input that a client sends for each step. The match gets only inputs that fit this schema. */
export const Inputs = t.tagged({ run: t.struct({ x: axis, y: axis, kick: t.bool() }) });
export type Controls = Infer<typeof Inputs>;

export interface Types {
  input: Controls;
}
