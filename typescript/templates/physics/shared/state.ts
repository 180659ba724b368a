// The state that the node keeps in sync. The match and the page both import this file.

import { type Infer, t } from "rookery";
import { GRAIN } from "./running.ts";

/** Metres from the middle of the pitch. Clients blend a smooth field between two ticks, but not over the jump to a kick-off. */
const coordinate = t.fixed(GRAIN).smooth({ jump: 1 });
/** The handle of a row's body in Rapier. It stays on the server, and is still right in a restored world. */
const body = t.local(0);

const Team = t.enum("red", "blue");
export type Team = Infer<typeof Team>;

/** All that `run` reads and writes is here, so that a client can predict it. */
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

/** What Rapier alone moves. `size` is a ball's radius, and half of a crate's side. */
export const Thing = t.struct({
  kind: t.enum("ball", "crate"),
  size: t.float(),
  x: coordinate,
  y: coordinate,
  angle: t.angle(10).smooth(),
  body,
});
export type Thing = Infer<typeof Thing>;

export const State = t.struct({
  runners: t.bySeat(Runner),
  things: t.map(t.int(), Thing),
  goals: t.struct({ red: t.int(), blue: t.int() }),
  /** From a goal until the next kick-off. */
  cheer: t.optional(t.struct({ team: Team, hasWon: t.bool() })),
});
