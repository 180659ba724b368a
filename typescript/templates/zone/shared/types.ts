// What the zones and their clients say to each other, besides the state.

import { type Infer, t } from "rookery";
import type Zone from "../match.ts";

/** A zone gets only the inputs that fit. A player walks on until the next one; without a `heading` they stand. */
export const Inputs = t.tagged({ walk: t.struct({ heading: t.optional(t.enum("north", "east", "south", "west")) }) });

export interface Types {
  input: Infer<typeof Inputs>;
  data: { news: string };
  /** Gives `ctx.after` and `ctx.every` their types. */
  match: Zone;
}
