// The seeded world of `scripts/bench game`, for the script, for Colyseus, and for the players, who compare their copies with it.
// src/lib.rs has it in Rust. Entities move 100 to 200 units a second and steer about once a second.

export const SIDE = 4096;
export const RADIUS = 750;
export const TAU = 2 * Math.PI;
const TURN_RATE = 2.2;

export interface Params {
  count: number;
  /** One entity in this many moves. */
  every: number;
  /** Whether a player sees only the entities within `RADIUS` of the one whose key is its seat. */
  near: boolean;
  /** Whether players steer the entities. Otherwise they steer themselves. */
  steered: boolean;
  /** How many ticks run immediately at the start, so that the entities are already moving. */
  lead: number;
  /** If not 0, the world is frozen until the first input, then runs this many ticks and freezes again. */
  ticks: number;
}

export interface Entity {
  name: string;
  x: number;
  y: number;
  angle: number;
  hp: number;
  /** The last byte of the player's last input, by which the benchmark recognises the frame that shows the input. */
  mark: number;
  speed: number;
  turn: number;
}

export class World {
  /** All entities. An entity's key is its index here plus one. */
  entities: Entity[] = [];
  params: Params;
  seed = 1;
  ticksLeft = Number.POSITIVE_INFINITY;
  waiting = false;

  constructor(params: Params) {
    this.params = params;
    for (let key = 1; key <= params.count; key++) {
      const [x, y, angle, speed] = [this.random() * (SIDE - 1), this.random() * (SIDE - 1), this.random() * TAU, 100 + 100 * this.random()];
      this.entities.push({ name: `player${key}`, x, y, angle, hp: 100, mark: 0, speed, turn: 0 });
    }
    for (let done = 0; done < params.lead; done++) this.tick();
    this.waiting = params.ticks > 0;
    if (this.waiting) this.ticksLeft = params.ticks;
  }

  /** Applies a player's input, which is two bytes: a turn (0, 1 or 2) and a marker for measuring latency. */
  input(seat: number, input: Uint8Array): void {
    this.waiting = false;
    const entity = this.entities[seat - 1];
    if (!entity || !this.params.steered || input.length !== 2) return;
    entity.turn = (input[0] - 1) * TURN_RATE;
    entity.mark = input[1];
  }

  tick(): void {
    if (this.waiting || this.ticksLeft === 0) return;
    this.ticksLeft--;
    const { count, every, steered } = this.params;
    const seconds = (49 + Math.floor(this.random() * 3)) / 1000;
    for (let index = 0; index < count; index += every) {
      const entity = this.entities[index];
      if (this.random() < 0.01) entity.hp = 1 + Math.floor(this.random() * 100);
      if (!steered && this.random() < 0.05) entity.turn = (Math.floor(this.random() * 3) - 1) * TURN_RATE;
      let angle = entity.angle + entity.turn * seconds;
      const x = entity.x + Math.cos(angle) * entity.speed * seconds;
      const y = entity.y + Math.sin(angle) * entity.speed * seconds;
      if (x < 0 || x > SIDE - 1) angle = Math.PI - angle;
      else entity.x = x;
      if (y < 0 || y > SIDE - 1) angle = -angle;
      else entity.y = y;
      entity.angle = ((angle % TAU) + TAU) % TAU;
    }
  }

  /** Mulberry32, which gives the same numbers in every language. */
  random(): number {
    this.seed = (this.seed + 0x6d2b79f5) | 0;
    let bits = Math.imul(this.seed ^ (this.seed >>> 15), 1 | this.seed);
    bits = (bits + Math.imul(bits ^ (bits >>> 7), 61 | bits)) ^ bits;
    return ((bits ^ (bits >>> 14)) >>> 0) / 2 ** 32;
  }
}
