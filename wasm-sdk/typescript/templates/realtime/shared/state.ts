// The state that the node keeps in sync. The match and the page both import this file.

import { type Infer, t } from "rookery";

/** Clients blend a smooth field between two ticks, but not over the jump back to the grid. */
const coordinate = t.fixed(1 / 16).smooth({ jump: 100 });

/** All that `drive` reads and writes is here, so that a client can predict it. */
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
