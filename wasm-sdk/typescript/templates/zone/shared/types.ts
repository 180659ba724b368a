// Defines the inputs and messages that the zones and their clients exchange, besides the synced state.

import { type Infer, t } from "rookery";
import type Zone from "../match.ts";
import { Kind, Offer } from "./state.ts";

/** The inputs that clients can send. A zone gets only those that fit this schema. */
export const Inputs = t.tagged({
  // A player walks on until the next one; without a `heading` they stand.
  walk: t.struct({ heading: t.optional(t.enum("north", "east", "south", "west")) }),
  drop: t.struct({ kind: Kind }),
  sell: t.struct({ kind: Kind }),
  buy: t.struct({}),
  // An offer stands until somebody in the zone makes the opposite one.
  trade: Offer,
});

export interface Types {
  input: Infer<typeof Inputs>;
  data: { news: string };
  /** The zone's class, which gives `ctx.after` and `ctx.every` their types. */
  match: Zone;
}
