// Defines the state that the node keeps in sync. The match and the page both import this file.

import type { RigidBody } from "@dimforge/rapier2d";
import { type Infer, t } from "rookery";
import { GRAIN } from "./running.ts";

/** A coordinate, in metres from the middle of the pitch. Clients interpolate it between ticks, but not across the jump to a kick-off. */
const coordinate = t.fixed(GRAIN).smooth({ jump: 1 });
/** A row's body in Rapier, which stays on the server. The match gives one to each row, so it needs no default. */
const body = t.local<RigidBody>(null as never);

const Team = t.enum("red", "blue");
export type Team = Infer<typeof Team>;

/** A player on the pitch. It has every field that `run` reads and writes, so that a client can predict it. */
export const Runner = t.struct({
  name: t.text(),
  team: Team,
  x: coordinate,
  y: coordinate,
  vx: t.fixed(GRAIN),
  vy: t.fixed(GRAIN),
  isKicking: t.bool(),
  body,
});
export type Runner = Infer<typeof Runner>;

/** The ball's key in `state.things`. */
export const BALL = 0;
export const BAR_WIDTH = 0.3;

/** An object that only Rapier moves: a ball, a crate or a bar. `size` is a ball's radius, or half the length of a crate or a bar. */
export const Thing = t.struct({
  kind: t.enum("ball", "crate", "bar"),
  size: t.float(),
  x: coordinate,
  y: coordinate,
  angle: t.angle(10).smooth(),
  /** The object's position at a kick-off. It stays on the server. */
  home: t.local(() => ({ x: 0, y: 0 })),
  body,
});
export type Thing = Infer<typeof Thing>;

export const State = t.struct({
  runners: t.bySeat(Runner),
  things: t.map(t.int(), Thing),
  goals: t.struct({ red: t.int(), blue: t.int() }),
  /** The celebration of the last goal. It is set from a goal until the next kick-off. */
  cheer: t.optional(t.struct({ team: Team, hasWon: t.bool() })),
});
