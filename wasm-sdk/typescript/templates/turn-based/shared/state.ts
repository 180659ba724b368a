// Defines the state that the node keeps in sync. The match and the page both import this file.

import { t } from "rookery";

export const State = t.struct({
  /** For each cell, the seat that has drawn or won it, or 0. */
  board: t.list(t.int()),
  /** The seat whose turn it is, or 0 while nobody may draw a line. */
  turn: t.int(),
  players: t.bySeat(t.struct({ name: t.text() })),
});
