// The bots' strategy, which both the match's own bots and client/bot.ts use.

import { canBeHit, cellAt, distance, type Point, RANGE, SIZE } from "./flying.ts";
import type { SeenShip } from "./state.ts";
import type { Controls } from "./types.ts";

/** The most that a bot turns in one step, in radians. It turns slowly, so a ship that keeps moving gets away. */
const TURN = 0.11;
const MIDDLE = { x: SIZE / 2, y: SIZE / 2 };

/** The seat of the nearest ship in range, or 0. */
export function chooseFoe(own: number, ships: ReadonlyMap<number, SeenShip>): number {
  const ship = ships.get(own);
  let [foe, least] = [0, RANGE];
  for (const [seat, other] of ships) {
    const away = ship && seat !== own && canBeHit(other) ? distance(ship, other) : least;
    if (away < least) [foe, least] = [seat, away];
  }
  return foe;
}

/** Circles around a foe and fires now and then. Without one it takes the orbs on its way around the arena. */
export function autopilot(ship: SeenShip, foe: SeenShip | undefined, orbs: ReadonlyMap<number, Point>): Controls {
  const isFighting = foe !== undefined && canBeHit(foe);
  const orb = orbs.get(cellAt(ship));
  const goal = isFighting ? foe : (orb ?? MIDDLE);
  const towards = Math.atan2(goal.y - ship.y, goal.x - ship.x);
  const veer = goal === orb ? 0 : distance(ship, goal) > (isFighting ? 300 : SIZE / 3) ? 0.9 : 1.8;
  const wanted = isFighting ? towards + Math.random() * 0.5 - 0.25 : towards + veer;
  const off = Math.atan2(Math.sin(wanted - ship.angle), Math.cos(wanted - ship.angle));
  return {
    type: "fly",
    x: 0.85 * Math.cos(towards + veer),
    y: 0.85 * Math.sin(towards + veer),
    aim: ship.angle + Math.min(Math.max(off, -TURN), TURN),
    fire: isFighting && Math.abs(off) < 0.3 && Math.random() < 0.05,
  };
}
