// The track, and how a car moves. The match runs this to decide, and each client runs it to predict.

import type { Controls } from "./types.ts";

export const STEP_HZ = 30;
export const ROAD = 46;
export const PAD = 20;
const THRUST = 0.55;
const STEERING = 0.11;

export interface Point {
  x: number;
  y: number;
}

export interface Car extends Point {
  vx: number;
  vy: number;
  angle: number;
  /** How many points of the track the car has passed. */
  passed: number;
}

/** The points of the road's centre line. */
export const TRACK: Point[] = Array.from({ length: 60 }, (_, index) => {
  const around = (index / 60) * 2 * Math.PI;
  const dent = 250 * Math.max(0, -Math.cos(around)) ** 6;
  return { x: 450 + 380 * Math.sin(around), y: 270 + 290 * Math.cos(around) + dent };
});

export const PADS: Point[] = [TRACK[6], TRACK[48]];

export function ahead(car: Car, points: number): Point {
  return TRACK[(car.passed + points + TRACK.length) % TRACK.length];
}

export function lapsOf(car: Car): number {
  return Math.floor(car.passed / TRACK.length);
}

export function onGrid(place: number): Car {
  return { x: TRACK[0].x - 24 - 14 * place, y: TRACK[0].y + (place % 2 ? 14 : -20), vx: 0, vy: 0, angle: 0, passed: 0 };
}

/** Moves a car by one step, according to the controls. */
export function drive(car: Car, { turn, gas }: Controls): void {
  const away = (point: Point): number => Math.hypot(point.x - car.x, point.y - car.y);
  const thrust = PADS.some((pad) => away(pad) < PAD) ? 4 * THRUST : gas ? THRUST : 0;
  const keeps = TRACK.some((point) => away(point) < ROAD + 4) ? 0.94 : 0.82;
  car.angle += turn * STEERING;
  // Rounding towards zero lets a car come to rest.
  car.vx = Math.trunc((car.vx + Math.cos(car.angle) * thrust) * keeps * 256) / 256;
  car.vy = Math.trunc((car.vy + Math.sin(car.angle) * thrust) * keeps * 256) / 256;
  car.x = Math.min(Math.max(car.x + car.vx, 0), 900);
  car.y = Math.min(Math.max(car.y + car.vy, 0), 640);
  // A corner may be cut, but not half of the track.
  if ([1, 2, 3].some((points) => away(ahead(car, points)) < Math.min(away(ahead(car, 0)), 3 * ROAD))) car.passed += 1;
}

/** Returns the controls with which bots and tests drive a car along the track. */
export function autopilot(car: Car): Controls {
  const to = ahead(car, 3);
  const off = Math.atan2(to.y - car.y - 5 * car.vy, to.x - car.x - 5 * car.vx) - car.angle;
  return { type: "drive", turn: Math.min(Math.max(4 * Math.atan2(Math.sin(off), Math.cos(off)), -1), 1), gas: true };
}
