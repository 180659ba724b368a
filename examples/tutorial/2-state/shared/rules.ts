// shared/rules.ts
export type Point = { x: number; y: number };
export type Steer = { type: "steer"; dx: number; dy: number };

export const WIDTH = 480;
export const HEIGHT = 300;
const STEP = 10;

export function move(dot: Point, { dx, dy }: Steer): void {
  dot.x = Math.min(Math.max(dot.x + dx * STEP, 0), WIDTH);
  dot.y = Math.min(Math.max(dot.y + dy * STEP, 0), HEIGHT);
}

export function touches(dot: Point, gem: Point): boolean {
  return Math.hypot(dot.x - gem.x, dot.y - gem.y) < 24;
}
