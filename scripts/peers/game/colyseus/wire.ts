// The wire format shared by the templates' Colyseus rooms and their players. An input is a marker byte, a button byte, and then 32-bit
// floats.

const TAU = 2 * Math.PI;

/** How far a player's display lags behind the server, for lag compensation. */
export const BEHIND_MS = 70;

/**
 * The fixed-point scale (integer steps per unit) of each field that players read, by table. The scales are those of the templates'
 * schemas.
 */
export const SCALES = {
  racers: { x: 16, y: 16, vx: 256, vy: 256, angle: 4096 / TAU, passed: 1 },
  ships: { x: 16, y: 16, vx: 16, vy: 16, angle: 1024 / TAU, reload: 1, hp: 1, isShielded: 1 },
  orbs: { x: 1, y: 1 },
  shots: { by: 1, hit: 1 },
  runners: { team: 1, x: 1024, y: 1024, vx: 1024, vy: 1024 },
  things: { x: 1024, y: 1024, angle: 1024 / TAU },
};

const float = new Float32Array(1);
const bytes = new Uint8Array(float.buffer);

export function floatBytes(value: number): number[] {
  float[0] = value;
  return [bytes[0], bytes[1], bytes[2], bytes[3]];
}

/** Reads an input's first, second or third float. */
export function floatOf(input: Uint8Array, index: number): number {
  for (let at = 0; at < 4; at++) bytes[at] = input[2 + 4 * index + at];
  return float[0];
}
