// Defines the state that the node keeps in sync. The zones and the page both import this file. `t.local` fields stay on the server.

import { type Infer, t } from "rookery";
import type { Direction } from "./world.ts";

export const Kind = t.enum("gem", "sword", "crown");

const Thing = t.struct({ kind: Kind, id: t.local("") });
export type Thing = Infer<typeof Thing>;

export const Offer = t.struct({ give: Kind, take: Kind });
export type Offer = Infer<typeof Offer>;

export const Walker = t.struct({
  name: t.text(),
  x: t.int(),
  y: t.int(),
  bag: t.list(Thing),
  offer: t.optional(Offer),
  id: t.local(""),
  heading: t.local<Direction | undefined>(undefined),
  /** The direction of a key that was pressed since the last step, so that a tap counts even if the key is already released. */
  tapped: t.local<Direction | undefined>(undefined),
});
export type Walker = Infer<typeof Walker>;

export const State = t.struct({
  zone: t.text(),
  walkers: t.bySeat(Walker),
  ground: t.list(t.struct({ x: t.int(), y: t.int(), thing: Thing })),
  ghost: t.optional(t.struct({ x: t.int(), y: t.int() })),
  /** The players who are visible across the border, in the neighbouring zone. */
  beyond: t.list(t.struct({ name: t.text(), x: t.int(), y: t.int() })),
});
export type State = Infer<typeof State>;
