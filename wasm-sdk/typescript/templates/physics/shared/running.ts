// The pitch, and how a player runs. The match runs this to decide, and each client runs it to predict, without Rapier.

import type { Controls } from "./types.ts";

export const STEP_HZ = 60;
/** The precision of positions and velocities: they are multiples of this many metres. */
export const GRAIN = 1 / 1024;
/** Half the pitch's length and width. `GROUND` is the same for the ground around it, as players may cross lines to get behind the ball. */
export const PITCH = { x: 12, y: 7 };
export const GROUND = { x: 14.5, y: 9 };
export const GOAL = { depth: 1.6, halfWidth: 2.6 };
export const RUNNER_RADIUS = 0.625;
/** How far a kick reaches beyond the player's edge. */
export const REACH = 0.35;
const THRUST = 0.011;

export interface Point {
  x: number;
  y: number;
}

export interface Mover extends Point {
  /** The velocity along x, in metres per step. `vy` is that along y. */
  vx: number;
  vy: number;
  isKicking: boolean;
}

/** Moves a runner by one step, according to the controls. */
export function run(runner: Mover, { x, y, kick }: Controls): void {
  const thrust = ((kick ? 0.7 : 1) * THRUST) / Math.max(1, Math.sqrt(x * x + y * y));
  const within = (value: number, edge: number): number => Math.min(Math.max(value, RUNNER_RADIUS - edge), edge - RUNNER_RADIUS);
  // Rounding towards zero lets a player come to rest.
  runner.vx = Math.trunc((runner.vx * 0.93 + x * thrust) / GRAIN) * GRAIN;
  runner.vy = Math.trunc((runner.vy * 0.93 + y * thrust) / GRAIN) * GRAIN;
  runner.x = within(runner.x + runner.vx, GROUND.x);
  runner.y = within(runner.y + runner.vy, GROUND.y);
  runner.isKicking = kick;
}
