// Plays the games of tests/guests: the reference game `wanderers`, and the seeded worlds of `swarm`.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type Params, RADIUS, TAU, World } from "../../../tests/guests/swarm/rules.ts";
import { PLAYER_KEYS } from "../../../tests/guests/wanderers/rules.ts";
import { type Figures, measure, sum } from "./meter.ts";
import { fillRooms, type Run, type Seat, until } from "./seats.ts";
import { quantile } from "./usage.ts";

const TICK_MS = 50;
/** One player in this many decodes the state. */
const SAMPLE = 10;
/** How long to wait before the warm-up, for input pacing to settle. A node remembers the jitter of the start for 8 s. */
const SETTLE_MS = 9_000;

interface Scenario {
  rooms: number;
  seats: number;
  /** The parameters of a seeded `swarm` world. If absent, the game is `wanderers`. */
  world?: Params;
  /** The mean time between a player's inputs. If absent, players send no inputs. */
  inputMs?: number;
  /** If set, each player sends one input per tick instead of sending at random times. */
  hasSteps?: true;
}

const world = (count: number, more: Partial<Params>): Params => ({
  count,
  every: 1,
  near: false,
  steered: false,
  lead: 0,
  ticks: 0,
  ...more,
});
export const TIMED: Record<string, Scenario> = {
  paced: { rooms: 20, seats: 10, hasSteps: true },
  rooms: { rooms: 20, seats: 10, inputMs: 100 },
  zone: { rooms: 1, seats: 500, inputMs: 1000, world: world(500, { near: true, steered: true }) },
  "rows-1000": { rooms: 10, seats: 1, world: world(1000, {}) },
  "rows-10000": { rooms: 1, seats: 1, world: world(10_000, {}) },
  sparse: { rooms: 5, seats: 1, world: world(10_000, { every: 1000 }) },
};
/** The parameters of worlds that run a fixed number of ticks, so that every server runs the same ticks whatever its speed. */
const counted = { lead: 100, ticks: 200 };
const COUNTED: Record<string, Scenario> = {
  all_60: { rooms: 1, seats: 2, world: world(60, counted) },
  tenth_60: { rooms: 1, seats: 2, world: world(60, { ...counted, every: 10 }) },
  all_1000: { rooms: 1, seats: 2, world: world(1000, counted) },
  tenth_1000: { rooms: 1, seats: 2, world: world(1000, { ...counted, every: 10 }) },
  zone_500: { rooms: 1, seats: 500, world: world(500, { ...counted, near: true }) },
};

const tableOf = ({ world }: Scenario): string => (world ? (world.near ? "nearby" : "all") : "bodies");
const ownKey = ({ world }: Scenario, seat: Seat): number => (world ? 0 : PLAYER_KEYS) + seat.number;
const below = (limit: number): number => Math.floor(Math.random() * limit);

async function takeSeats(run: Run, scenario: Scenario): Promise<Seat[]> {
  const { rooms, world } = scenario;
  const plan = { module: world ? "swarm" : "wanderers", params: world, rooms, seats: scenario.seats, sample: SAMPLE };
  const seats = (await fillRooms(run, plan)).flat();
  const arrived = (seat: Seat): boolean =>
    seat.player.frames > 0 && (!seat.decodes || seat.player.row(tableOf(scenario), ownKey(scenario, seat))?.x !== undefined);
  await until("all players have the state", () => seats.every(arrived));
  return seats;
}

/**
 * Measures the input latency of players that decode the state: from sending an input to the frame in which the player's row has that
 * input's marker byte.
 */
class Latencies {
  inputMs: number[] = [];
  /** The frame jitter: each interval between two frames of a player, minus one tick. */
  lateMs: number[] = [];
  waiting = new Map<Seat, { mark: number; sentAt: number }[]>();

  watch(scenario: Scenario, seat: Seat): void {
    const waiting: { mark: number; sentAt: number }[] = [];
    this.waiting.set(seat, waiting);
    let last = performance.now();
    seat.player.onFrame = () => {
      const now = performance.now();
      this.lateMs.push(Math.max(0, now - last - TICK_MS));
      last = now;
      const shown = waiting.length > 0 && seat.player.row(tableOf(scenario), ownKey(scenario, seat))?.mark;
      for (const { sentAt } of waiting.splice(0, waiting.findIndex(({ mark }) => mark === shown) + 1)) this.inputMs.push(now - sentAt);
    };
  }

  showedAllBefore(time: number): boolean {
    return this.waiting.values().every(([oldest]) => !oldest || oldest.sentAt > time);
  }
}

/** Sends inputs at uneven times, so that they meet every phase of the tick. */
async function steer({ world }: Scenario, inputMs: number, seat: Seat, latencies: Latencies): Promise<never> {
  await sleep(Math.random() * inputMs);
  for (let sent = 0; ; sent++) {
    const mark = seat.decodes ? 1 + (sent % 255) : 0;
    latencies.waiting.get(seat)?.push({ mark, sentAt: performance.now() });
    seat.player.send(world ? [below(3), mark] : [below(101), below(101), mark]);
    await sleep((0.5 + Math.random()) * inputMs);
  }
}

/**
 * Sends an input for each step, at the pace that the server asks for, as a prediction does. The direction changes as often as in `steer`.
 * The first step comes `phase` of a tick after a frame.
 */
async function step(phase: number, seat: Seat, latencies: Latencies): Promise<never> {
  const { player } = seat;
  for (const frames = player.frames; player.frames === frames;) await sleep(1);
  let direction = [below(101), below(101)];
  for (let sent = 0, dueMs = performance.now() + phase * TICK_MS; ; sent++, dueMs += TICK_MS / player.pace) {
    await sleep(Math.max(0, dueMs - performance.now()));
    if (below(2)) direction = [below(101), below(101)];
    const mark = seat.decodes ? 1 + (sent % 255) : 0;
    latencies.waiting.get(seat)?.push({ mark, sentAt: performance.now() });
    const [dx, dy] = direction;
    player.step({ type: "steer", dx, dy, mark }, () => [dx, dy, mark]);
  }
}

export async function time(run: Run, scenario: Scenario): Promise<Figures> {
  const seats = await takeSeats(run, scenario);
  const sample = seats.filter((seat) => seat.decodes);
  const latencies = new Latencies();
  for (const seat of sample) latencies.watch(scenario, seat);
  if (scenario.inputMs) for (const seat of seats) void steer(scenario, scenario.inputMs, seat, latencies);
  if (scenario.hasSteps) {
    // Where nothing steers a player's steps, their phase decides the latency. So those of the sample are spread evenly over a tick.
    for (const seat of seats) void step(seat.decodes ? (sample.indexOf(seat) + 0.5) / sample.length : Math.random(), seat, latencies);
    await sleep(SETTLE_MS);
  }
  await sleep(run.warmupMs);

  const placeOf = (seat: Seat): string => {
    const row = seat.player.row(tableOf(scenario), ownKey(scenario, seat));
    return `${row?.x} ${row?.y}`;
  };
  const places = sample.map(placeOf);
  latencies.inputMs = [];
  latencies.lateMs = [];
  const figures = await measure(run, seats, 1000 / TICK_MS);
  const endMs = performance.now();
  await until("all inputs have shown", () => latencies.showedAllBefore(endMs));
  for (const [index, seat] of sample.entries()) {
    assert.notEqual(placeOf(seat), places[index], "a player's own row stands still");
    if (!scenario.world?.near) assert.equal(seat.player.keys(tableOf(scenario)).length, scenario.world?.count ?? 60, "rows are missing");
  }

  return {
    ...figures,
    row_ns: scenario.world && (figures.tick_us * 1000) / scenario.world.count,
    input_p50_ms: quantile(latencies.inputMs, 0.5),
    input_p99_ms: quantile(latencies.inputMs, 0.99),
    late_p99_ms: quantile(latencies.lateMs, 0.99),
  };
}

/**
 * Runs the world's fixed ticks, and returns the bytes received per tick and player. Then checks that each decoded state equals the world
 * as this process computes it.
 */
async function count(scenario: Scenario, seats: Seat[]): Promise<number> {
  const expected = new World(scenario.world as Params);
  expected.input(0, new Uint8Array());
  while (expected.ticksLeft > 0) expected.tick();
  const [bytes, frames] = [sum(seats, "bytes"), sum(seats, "frames")];
  seats[0].player.send([0]);
  await sleep(counted.ticks * TICK_MS);
  await until("every tick has reached every player", () => sum(seats, "frames") - frames >= counted.ticks * seats.length);
  for (const seat of seats) if (seat.decodes) compare(tableOf(scenario), seat, expected);
  return (sum(seats, "bytes") - bytes) / counted.ticks / seats.length;
}

function compare(table: string, { player, number }: Seat, { entities, params }: World): void {
  const eye = entities[number - 1];
  for (const [index, { name, x, y, angle, hp }] of entities.entries()) {
    const row = player.row(table, index + 1);
    // A unit is left for rounding.
    const distance = params.near ? Math.hypot(x - eye.x, y - eye.y) : 0;
    assert(row ? distance < 1.1 * RADIUS + 1 : distance > RADIUS - 1, `seat ${number} ${row ? "sees" : "misses"} ${name} at ${distance}`);
    if (!row) continue;
    const words = [name, Math.round(x * 16), Math.round(y * 16), Math.round(angle * (256 / TAU)) & 255, hp];
    assert.deepEqual([row.name, row.x, row.y, row.angle, row.hp], words);
  }
}

export async function countAll(run: Run): Promise<Figures> {
  const seated = new Map<string, Seat[]>();
  for (const [key, scenario] of Object.entries(COUNTED)) seated.set(key, await takeSeats(run, scenario));
  // The news of the last joins is no part of a tick.
  await sleep(1000);
  return Object.fromEntries(await Promise.all(seated.entries().map(async ([key, seats]) => [key, await count(COUNTED[key], seats)])));
}
