// Draws beams, sparks and trails. They are purely visual, and the match knows nothing of them.

import { type Point, RADIUS } from "../shared/flying.ts";

/** A glowing line that drifts and fades. Speeds are per millisecond. */
interface Streak extends Point {
  angle: number;
  length: number;
  width: number;
  speed: number;
  colour: string;
  bornMs: number;
  lifeMs: number;
}

let streaks: Streak[] = [];

function add(streak: Omit<Streak, "bornMs">): void {
  streaks.push({ ...streak, bornMs: performance.now() });
}

export function beam({ x, y, angle }: Point & { angle: number }, length: number, colour: string): void {
  const muzzle = { x: x + RADIUS * Math.cos(angle), y: y + RADIUS * Math.sin(angle), angle, length: length - RADIUS, speed: 0 };
  add({ ...muzzle, width: 14, colour: `${colour}38`, lifeMs: 380 });
  add({ ...muzzle, width: 5, colour, lifeMs: 380 });
  add({ ...muzzle, width: 2, colour: "#fff", lifeMs: 260 });
}

export function sparks({ x, y }: Point, count: number, colour: string): void {
  for (let made = 0; made < count; made++) {
    const [angle, speed] = [Math.random() * 2 * Math.PI, 0.04 + Math.random() * 0.25];
    add({ x, y, angle, length: 60 * speed, width: 3, speed, colour: made % 4 ? colour : "#fff", lifeMs: 350 + 10 * count });
  }
}

export function drawEffects(pen: CanvasRenderingContext2D): void {
  const nowMs = performance.now();
  streaks = streaks.filter(({ bornMs, lifeMs }) => nowMs < bornMs + lifeMs);
  for (const { x, y, angle, length, width, speed, colour, bornMs, lifeMs } of streaks) {
    const [from, cos, sin] = [speed * (nowMs - bornMs), Math.cos(angle), Math.sin(angle)];
    Object.assign(pen, { globalAlpha: 1 - (nowMs - bornMs) / lifeMs, strokeStyle: colour, lineWidth: width });
    pen.beginPath();
    pen.moveTo(x + from * cos, y + from * sin);
    pen.lineTo(x + (from + length) * cos, y + (from + length) * sin);
    pen.stroke();
  }
  pen.globalAlpha = 1;
}

const TRAIL_MS = 900;
/** The recent positions of each drawn ship, by seat. */
export const trails = new Map<number, (Point & { atMs: number })[]>();

/** Draws a band through the places where a ship has just been. */
export function drawTrail(pen: CanvasRenderingContext2D, seat: number, { x, y }: Point, colour: string): void {
  const atMs = performance.now();
  const trail = (trails.get(seat) ?? []).filter((place) => place.atMs > atMs - TRAIL_MS);
  if (atMs - (trail.at(-1)?.atMs ?? 0) > 30) trail.push({ x, y, atMs });
  trails.set(seat, trail);
  pen.save();
  pen.lineCap = "butt";
  for (const [index, from] of trail.entries()) {
    const [to, left] = [trail[index + 1] ?? { x, y }, 1 - (atMs - from.atMs) / TRAIL_MS];
    Object.assign(pen, { globalAlpha: 0.55 * left, strokeStyle: colour, lineWidth: 2 + 12 * left });
    pen.beginPath();
    pen.moveTo(from.x, from.y);
    pen.lineTo(to.x, to.y);
    pen.stroke();
  }
  pen.restore();
}
