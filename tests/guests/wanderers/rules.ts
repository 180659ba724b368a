// The rules of the reference game of `scripts/bench game`, for the script and for Colyseus. src/lib.rs has them in Rust.

const SIDE = 1000;
const WANDERERS = 50;
/** The offset of players' keys: the key of a player's body is this plus the seat. */
export const PLAYER_KEYS = 100;

export interface Body {
  x: number;
  y: number;
  dx: number;
  dy: number;
  hp: number;
  /** The last byte of the player's last input, by which the benchmark recognises the frame that shows the input. */
  mark: number;
}

export function wanderers(): Body[] {
  const { random } = Math;
  const wanderer = (): Body => ({ x: random() * SIDE, y: random() * SIDE, dx: random() - 0.5, dy: random() - 0.5, hp: 100, mark: 0 });
  return Array.from({ length: WANDERERS }, wanderer);
}

export function newcomer(): Body {
  return { x: SIDE / 2, y: SIDE / 2, dx: 0.3, dy: 0.3, hp: 100, mark: 0 };
}

/** Applies an input to a body. The input is a direction, as two bytes from 0 to 100, and a marker byte for measuring latency. */
export function steer(body: Body, input: Uint8Array): void {
  if (input.length === 3) turn(body, input[0], input[1], input[2]);
}

export function turn(body: Body, dx: number, dy: number, mark: number): void {
  body.dx = dx / 100 - 0.5;
  body.dy = dy / 100 - 0.5;
  body.mark = mark;
}

/** Moves all bodies, and lets each player hurt those that are near. */
export function tick(bodies: Body[], players: Iterable<Body>): void {
  for (const body of bodies) {
    body.x = (body.x + body.dx * 10 + SIDE) % SIDE;
    body.y = (body.y + body.dy * 10 + SIDE) % SIDE;
  }
  for (const player of players) {
    for (const body of bodies) {
      const x = player.x - body.x;
      const y = player.y - body.y;
      if (player !== body && x * x + y * y < 400) body.hp = body.hp > 0 ? body.hp - 1 : 100;
    }
  }
}
