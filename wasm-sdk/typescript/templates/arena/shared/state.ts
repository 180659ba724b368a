// The state that the node keeps in sync, and who sees which part of it. The match and the page both import this file.

import { type Infer, type Seen, t } from "rookery";

/** A player is sent only the ships, orbs and shots within this distance. */
export const SIGHT = 900;
export const FULL_HP = 100;

/** Clients blend a smooth field between two ticks. */
const coordinate = t.fixed(1 / 16).smooth();

export const Ship = t.struct({
  x: coordinate,
  y: coordinate,
  vx: t.fixed(1 / 16),
  vy: t.fixed(1 / 16),
  angle: t.angle(10).smooth(),
  /** Steps until it can fire again. */
  reload: t.int(),
  /** How many shots its pilot has fired. The match and the page make the same key of it. */
  fired: t.int(),
  /** At 0 it is a wreck. */
  hp: t.int().default(FULL_HP),
  isShielded: t.bool(),
  /** Shots that do double damage. The number reaches no other player's socket. */
  charges: t.int().owner(),
});

export const Pilot = t.struct({ name: t.text(), score: t.int() });

export const Orb = t.struct({ x: t.int(), y: t.int() });

/** A beam that has been fired. `by` and `hit` are seats. The match fills in `length` and `hit`, which is 0 for a miss. */
export const Shot = t.struct({
  x: t.int(),
  y: t.int(),
  angle: t.angle(10),
  length: t.int(),
  by: t.int(),
  hit: t.int(),
  /** This stays on the server. */
  firedMs: t.local(0),
});

export const State = t.struct({
  /** The scoreboard, which everyone sees. */
  pilots: t.bySeat(Pilot),
  /** `history` keeps where they were, for `ctx.asSeen`. */
  ships: t.bySeat(Ship).near("x", "y", { radius: SIGHT }).history(500),
  /** By the cell that they lie in. */
  orbs: t.map(t.int(), Orb).near("x", "y", { radius: SIGHT }),
  shots: t.map(t.int(), Shot).near("x", "y", { radius: SIGHT }),
});

/** A ship as the match has it. */
export type Ship = Infer<typeof Ship>;
/** A ship as a client has it, perhaps without `charges`. */
export type SeenShip = Seen<typeof Ship>;
export type Shot = Infer<typeof Shot>;
export type Scene = Seen<typeof State>;
