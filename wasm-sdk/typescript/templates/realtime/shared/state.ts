// Defines the state that the node keeps in sync. The match and the page both import this file.

import { type Infer, t } from "rookery";

/** The type of a position coordinate. Clients interpolate it between two ticks, but not across the jump back to the starting grid. */
const coordinate = t.fixed(1 / 16).smooth({ jump: 100 });

/** A player's car. It has every field that `drive` reads and writes, so that a client can predict it. */
export const Racer = t.struct({
  name: t.text(),
  wins: t.int(),
  x: coordinate,
  y: coordinate,
  vx: t.fixed(1 / 256),
  vy: t.fixed(1 / 256),
  angle: t.angle(12).smooth(),
  passed: t.int(),
});
export type Racer = Infer<typeof Racer>;

export const State = t.struct({ laps: t.int(), countdown: t.int(), racers: t.bySeat(Racer) });
