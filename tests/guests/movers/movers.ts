// The entities of `scripts/bench scripts`, for the script and for Colyseus.

const SIDE = 1000;

export interface Mover {
  x: number;
  y: number;
  dx: number;
  dy: number;
}

export function spawn(): Mover[] {
  const movers: Mover[] = [];
  for (let n = 0; n < 100; n++) movers.push({ x: n * 9, y: n * 7, dx: (n % 7) - 3, dy: (n % 5) - 2 });
  return movers;
}

export function move(movers: Mover[], elapsedMs: number): void {
  const seconds = elapsedMs / 1000;
  for (const mover of movers) {
    const x = mover.x + mover.dx * seconds;
    const y = mover.y + mover.dy * seconds;
    if (x < 0 || x > SIDE) mover.dx = -mover.dx;
    if (y < 0 || y > SIDE) mover.dy = -mover.dy;
    mover.x = x;
    mover.y = y;
  }
}
