// How ships move and beams hit. The match runs this to decide, and each client runs it to predict.

import type { Infer } from "rookery";
import { FULL_HP, type SeenShip, type Ship, Shot, type State } from "./state.ts";
import type { Controls } from "./types.ts";

export const STEP_HZ = 30;
/** The number of cells along each side of the square arena. A cell has at most one orb. */
export const CELLS = 14;
export const CELL = 186;
export const SIZE = CELLS * CELL;
export const RADIUS = 20;
export const RANGE = 520;
export const CHARGES_MAX = 5;
export const RELOAD_STEPS = 9;
const THRUST = 1.3;
const GLIDE = 0.9;

export interface Point {
  x: number;
  y: number;
}

export function distance(one: Point, other: Point): number {
  return Math.hypot(one.x - other.x, one.y - other.y);
}

export function cellAt({ x, y }: Point): number {
  return Math.floor(y / CELL) * CELLS + Math.floor(x / CELL);
}

export function canBeHit(ship: SeenShip): boolean {
  return ship.hp > 0 && !ship.isShielded;
}

/** Whether the next step with these controls fires. */
function fires(ship: SeenShip, { fire }: Controls): boolean {
  return fire && ship.hp > 0 && ship.reload === 0;
}

/** Moves a ship. It uses only fields of the schema, so a client comes to exactly the same result as the match. */
export function fly(ship: Omit<Ship, "charges">, controls: Controls): void {
  if (ship.hp === 0) return;
  const { x, y, aim } = controls;
  const thrust = THRUST / Math.max(1, Math.sqrt(x * x + y * y));
  ship.reload = fires(ship, controls) ? RELOAD_STEPS : Math.max(0, ship.reload - 1);
  ship.angle = aim;
  // Rounding towards zero lets a ship come to rest, and a row that rests costs no bytes.
  ship.vx = Math.trunc((ship.vx + x * thrust) * GLIDE * 16) / 16;
  ship.vy = Math.trunc((ship.vy + y * thrust) * GLIDE * 16) / 16;
  ship.x = Math.min(Math.max(ship.x + ship.vx, RADIUS), SIZE - RADIUS);
  ship.y = Math.min(Math.max(ship.y + ship.vy, RADIUS), SIZE - RADIUS);
}

/** One step of a seat: its ship fires, and then moves. Returns the new shot, if there is one. */
export function act({ ships, shots }: Infer<typeof State>, controls: Controls, seat: number): Shot | undefined {
  const ship = ships.get(seat);
  if (!ship) return undefined;
  const shot = fires(ship, controls) ? Shot.create({ x: ship.x, y: ship.y, angle: controls.aim, by: seat }) : undefined;
  // A shot is long gone when its key comes round again.
  if (shot) shots.set(seat * 100 + (++ship.fired % 100), shot);
  fly(ship, controls);
  return shot;
}

/** The ships that a shot from this seat can hit. */
export function targetsOf(shooter: number, ships: ReadonlyMap<number, SeenShip>): [number, SeenShip][] {
  return [...ships].filter(([seat, ship]) => seat !== shooter && canBeHit(ship));
}

/** Follows a beam to the first ship in its way. `hit` is that ship's seat, or 0. */
export function trace(from: Point & { angle: number }, targets: Iterable<[number, Point]>): { hit: number; length: number } {
  const [cos, sin] = [Math.cos(from.angle), Math.sin(from.angle)];
  let first = { hit: 0, length: RANGE };
  for (const [seat, { x, y }] of targets) {
    const ahead = (x - from.x) * cos + (y - from.y) * sin;
    const beside = (y - from.y) * cos - (x - from.x) * sin;
    if (ahead > 0 && ahead < first.length && Math.abs(beside) <= RADIUS) first = { hit: seat, length: Math.round(ahead) };
  }
  return first;
}

/** The game's rules for mod authors. `rookery new --mod` puts this text into a mod's README. */
export const FOR_MODDERS = `\
- x and y go from 0 to ${SIZE}, rightwards and downwards. A ship has a radius of ${RADIUS}.
- A ship with \`hp\` 0 is a wreck, which does not move. A whole one has ${FULL_HP}.
- The page sends \`fly\` ${STEP_HZ} times a second, and predicts each step. It adds the direction, with a length of ${THRUST}, to \`vx\` and \`vy\`,
  multiplies them by ${GLIDE}, rounds them towards 0 to sixteenths, and adds them to \`x\` and \`y\`. \`angle\` becomes \`aim\`.
- With \`fire\` and \`reload\` 0, a step raises \`fired\`, puts a shot under the key \`seat * 100 + fired % 100\`, and sets \`reload\` to ${RELOAD_STEPS}.
  Other steps count \`reload\` down. A shot's \`hit\` is a seat, or 0.`;
