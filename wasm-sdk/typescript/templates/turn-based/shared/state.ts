// The state that the node keeps in sync. The match and the page both import this file.

import { t } from "rookery";

export const State = t.struct({
  /** The seat that has each cell, or 0. */
  board: t.list(t.int()),
  /** A seat; 0 while nobody may draw. */
  turn: t.int(),
  players: t.bySeat(t.struct({ name: t.text() })),
});
