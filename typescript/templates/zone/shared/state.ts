// The state that the node keeps in sync. The zones and the page both import this file.

import { t } from "rookery";
import type { Direction } from "./world.ts";

const Tile = t.struct({ x: t.int(), y: t.int() });

export const Walker = t.struct({
  name: t.text(),
  gems: t.int(),
  x: t.int(),
  y: t.int(),
  // These stay on the server.
  id: t.local(""),
  heading: t.local<Direction | undefined>(undefined),
  /** A key that was pressed and released between two steps counts too. */
  tapped: t.local<Direction | undefined>(undefined),
  isWalking: t.local(false),
  hasPurse: t.local(false),
});

export const State = t.struct({ zone: t.text(), walkers: t.bySeat(Walker), gems: t.list(Tile), ghost: Tile });
