// Defines the state that the node keeps in sync, and who sees which part of it. The match and the page both import this file.

import { type Infer, type Seen, t } from "rookery";

/** A player is sent only the ships, orbs and shots within this distance. */
export const SIGHT = 900;
export const FULL_HP = 100;

/** The type of a position coordinate. It is `smooth`, so clients interpolate it between two ticks. */
const coordinate = t.fixed(1 / 16).smooth();

export const Ship = t.struct({
  x: coordinate,
  y: coordinate,
  vx: t.fixed(1 / 16),
  vy: t.fixed(1 / 16),
  angle: t.angle(10).smooth(),
  /** The number of steps until the ship can fire again. */
  reload: t.int(),
  /** How many shots the ship's pilot has fired. The match and the page both derive a new shot's key from this count. */
  fired: t.int(),
  /** The ship's hit points. At 0 it is a wreck. */
  hp: t.int().default(FULL_HP),
  isShielded: t.bool(),
  /** How many double-damage shots the ship has left. Only its owner is sent this number. */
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
  /** The match time at which the shot was fired. It stays on the server. */
  firedMs: t.local(0),
});

export const State = t.struct({
  /** The scoreboard, which everyone sees. */
  pilots: t.bySeat(Pilot),
  /** The ships by seat. `history` keeps their recent positions, for lag compensation with `ctx.asSeen`. */
  ships: t.bySeat(Ship).near("x", "y", { radius: SIGHT }).history(500),
  /** The orbs, keyed by the index of the cell that each is in. */
  orbs: t.map(t.int(), Orb).near("x", "y", { radius: SIGHT }),
  shots: t.map(t.int(), Shot).near("x", "y", { radius: SIGHT }),
});

/** A ship with all its fields, as the match has it. */
export type Ship = Infer<typeof Ship>;
/** A ship as a client sees it. `charges` is missing on other players' ships. */
export type SeenShip = Seen<typeof Ship>;
export type Shot = Infer<typeof Shot>;
export type Scene = Seen<typeof State>;
