// The players of `scripts/bench game`. They play one scenario on one server and print its figures as a line of JSON. They fail instead
// when a decoded copy of the state is wrong or stands still, or when an input never shows.
//
//     node players.ts rookery|colyseus SCENARIO URL SERVER_PID WARMUP_S SECONDS [OPERATORS_URL]
//
// For a cluster, URL and SERVER_PID are lists with commas, and the operators' URL is needed.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type Params, RADIUS, TAU, World } from "../../../tests/guests/swarm/rules.ts";
import { PLAYER_KEYS } from "../../../tests/guests/wanderers/rules.ts";
import { ColyseusPlayer } from "./colyseus-player.ts";
import type { Player } from "./player.ts";
import { RookeryPlayer } from "./rookery-player.ts";

const TICK_MS = 50;
/** One player in so many decodes the state. */
const SAMPLE = 10;
const PATIENCE_MS = 30_000;
/** The time in which paces settle, before the warm-up. */
const SETTLE_MS = 4_000;

interface Scenario {
  rooms: number;
  seats: number;
  /** Without it the game is `wanderers`. */
  world?: Params;
  /** The mean time between a player's inputs. Without it there are none. */
  inputMs?: number;
  /** Each player sends an input for every step instead, and a step is a tick long. */
  hasSteps?: true;
  /** The matches have backups in a cluster, and the players stay on their nodes or move to the owner. */
  sockets?: "stay" | "move";
  /** So many rooms are filled at once. A server that is overloaded would take minutes for one after the other. */
  lanes?: number;
}

interface Seat {
  player: Player;
  number: number;
  decodes: boolean;
}

type Figures = Record<string, number | undefined>;

const [server, name, urlList, pidList, warmup, seconds, ops] = process.argv.slice(2);
const [urls, pids] = [urlList.split(","), pidList.split(",")];

const world = (count: number, more: Partial<Params>): Params => ({
  count,
  every: 1,
  near: false,
  steered: false,
  lead: 0,
  ticks: 0,
  ...more,
});
const TIMED: Record<string, Scenario> = {
  paced: { rooms: 20, seats: 10, hasSteps: true },
  "paced-direct": { rooms: 20, seats: 10, hasSteps: true, sockets: "move" },
  rooms: { rooms: 20, seats: 10, inputMs: 100 },
  hop: { rooms: 20, seats: 10, inputMs: 100, sockets: "stay" },
  direct: { rooms: 20, seats: 10, inputMs: 100, sockets: "move" },
  many: { rooms: 200, seats: 10, inputMs: 100, lanes: 20 },
  zone: { rooms: 1, seats: 500, inputMs: 1000, world: world(500, { near: true, steered: true }) },
  "rows-1000": { rooms: 10, seats: 1, world: world(1000, {}) },
  "rows-10000": { rooms: 1, seats: 1, world: world(10_000, {}) },
};
/** These worlds run the same ticks on every server, whatever its speed. */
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
const sum = (seats: Seat[], figure: "bytes" | "frames"): number => seats.reduce((total, { player }) => total + player[figure], 0);
const below = (limit: number): number => Math.floor(Math.random() * limit);
const quantile = (values: number[], share: number): number | undefined => values.sort((a, b) => a - b)[Math.floor(values.length * share)];

/** The node of each match, in a cluster. */
const owners = new Map<string, string>();
const isAtOwner = ({ player }: Seat): boolean => (player as RookeryPlayer).opened.node === owners.get(player.match);
const overServers = (file: string, read: (text: string) => number): number =>
  pids.reduce((total, pid) => total + read(readFileSync(`/proc/${pid}/${file}`, "utf8")), 0);

async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const end = performance.now() + PATIENCE_MS; !(await holds()); await sleep(20))
    assert(performance.now() < end, `waited in vain until ${what}`);
}

/** Fills the rooms one after the other, which spreads their ticks. */
async function takeSeats(scenario: Scenario): Promise<Seat[]> {
  const seats: Seat[] = [];
  const fill = async (room: number): Promise<void> => {
    let match: string | undefined;
    for (let number = 1; number <= scenario.seats; number++) {
      const player = server === "colyseus" ? new ColyseusPlayer() : new RookeryPlayer();
      // The place of the decoding player differs from room to room, because a server writes to its players in order.
      const decodes = (number - 1 + SAMPLE - (room % Math.min(SAMPLE, scenario.seats))) % SAMPLE === 0;
      const url = urls[below(urls.length)];
      await player.join({ url, module: scenario.world ? "swarm" : "wanderers", params: scenario.world, match, decodes });
      match = player.match;
      seats.push({ player, number, decodes });
    }
  };
  const { lanes = 1 } = scenario;
  const lane = async (_: unknown, first: number): Promise<void> => {
    await sleep((first * TICK_MS) / lanes);
    for (let room = first; room < scenario.rooms; room += lanes) await fill(room);
  };
  await Promise.all(Array.from({ length: lanes }, lane));
  if (scenario.sockets) await settle(scenario, seats);
  const arrived = (seat: Seat): boolean =>
    seat.player.frames > 0 && (!seat.decodes || seat.player.row(tableOf(scenario), ownKey(scenario, seat))?.x !== undefined);
  await until("all players have the state", () => seats.every(arrived));
  return seats;
}

/** Waits until every match has its backup, and until the players who move have arrived. */
async function settle({ sockets }: Scenario, seats: Seat[]): Promise<void> {
  for (const match of new Set(seats.map(({ player }) => player.match))) {
    await until("every match has a backup", async () => {
      const { owner, backup } = await (await fetch(`${ops}/v1/matches/${match}`)).json();
      owners.set(match, owner);
      return !!backup;
    });
  }
  if (sockets === "move") await until("every player is on the node of their match", () => seats.every(isAtOwner));
  // The views that the last joins and moves bring are no part of the game.
  await sleep(10 * TICK_MS);
}

/** Times the inputs of decoding players, from sending to the frame in which their row has the input's mark. */
class Latencies {
  inputMs: number[] = [];
  /** The time between two frames of a player, less a tick. */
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
  for (const frames = player.frames; player.frames === frames; ) await sleep(1);
  let direction = [below(101), below(101)];
  for (let sent = 0, dueMs = performance.now() + phase * TICK_MS; ; sent++, dueMs += TICK_MS / player.pace) {
    await sleep(Math.max(0, dueMs - performance.now()));
    if (below(2)) direction = [below(101), below(101)];
    const mark = seat.decodes ? 1 + (sent % 255) : 0;
    latencies.waiting.get(seat)?.push({ mark, sentAt: performance.now() });
    player.step([...direction, mark]);
  }
}

function meter(seats: Seat[]): Record<"ms" | "serverMs" | "ownMs" | "bytes" | "frames", number> {
  const serverMs = overServers("stat", (text) => {
    const stat = text.split(") ")[1].split(" ");
    return (Number(stat[11]) + Number(stat[12])) * 10;
  });
  const { user, system } = process.cpuUsage();
  const ownMs = (user + system) / 1000;
  return { ms: performance.now(), serverMs, ownMs, bytes: sum(seats, "bytes"), frames: sum(seats, "frames") };
}

async function time(scenario: Scenario): Promise<Figures> {
  const seats = await takeSeats(scenario);
  const sample = seats.filter((seat) => seat.decodes);
  const latencies = new Latencies();
  for (const seat of sample) latencies.watch(scenario, seat);
  if (scenario.inputMs) for (const seat of seats) void steer(scenario, scenario.inputMs, seat, latencies);
  if (scenario.hasSteps) {
    // Where nothing steers a player's steps, their phase decides the latency. So those of the sample are spread evenly over a tick.
    for (const seat of seats) void step(seat.decodes ? (sample.indexOf(seat) + 0.5) / sample.length : Math.random(), seat, latencies);
    await sleep(SETTLE_MS);
  }
  await sleep(Number(warmup) * 1000);

  const placeOf = (seat: Seat): string => {
    const row = seat.player.row(tableOf(scenario), ownKey(scenario, seat));
    return `${row?.x} ${row?.y}`;
  };
  const places = sample.map(placeOf);
  latencies.inputMs = [];
  latencies.lateMs = [];
  const before = meter(seats);
  await sleep(Number(seconds) * 1000);
  const after = meter(seats);
  await until("all inputs have shown", () => latencies.showedAllBefore(after.ms));
  for (const [index, seat] of sample.entries()) {
    assert.notEqual(placeOf(seat), places[index], "a player's own row stands still");
    if (!scenario.world?.near) assert.equal(seat.player.keys(tableOf(scenario)).length, scenario.world?.count ?? 60, "rows are missing");
  }

  const grown = (figure: keyof typeof after): number => after[figure] - before[figure];
  // Only the ticks that reached the players count, so a server gains nothing by falling behind.
  const ticks = grown("frames") / scenario.seats;
  return {
    tick_us: (grown("serverMs") * 1000) / ticks,
    row_ns: scenario.world && (grown("serverMs") * 1e6) / ticks / scenario.world.count,
    bytes: grown("bytes") / grown("frames"),
    frames_per_s: (grown("frames") / seats.length / grown("ms")) * 1000,
    input_p50_ms: quantile(latencies.inputMs, 0.5),
    input_p99_ms: quantile(latencies.inputMs, 0.99),
    late_p99_ms: quantile(latencies.lateMs, 0.99),
    server_cpu_percent: (grown("serverMs") / grown("ms")) * 100,
    client_cpu_percent: (grown("ownMs") / grown("ms")) * 100,
    server_rss_mib: overServers("status", (text) => Number(/VmRSS:\s+(\d+)/.exec(text)?.[1])) / 1024,
    at_owner_percent: scenario.sockets && (seats.filter(isAtOwner).length / seats.length) * 100,
  };
}

/** Bytes a tick and player over the world's ticks. Afterwards each decoded copy must equal the world as this process computes it. */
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

async function countAll(): Promise<Figures> {
  const seated = new Map<string, Seat[]>();
  for (const [key, scenario] of Object.entries(COUNTED)) seated.set(key, await takeSeats(scenario));
  // The news of the last joins is no part of a tick.
  await sleep(1000);
  return Object.fromEntries(await Promise.all(seated.entries().map(async ([key, seats]) => [key, await count(COUNTED[key], seats)])));
}

console.log(JSON.stringify(await (name === "bytes" ? countAll() : time(TIMED[name]))));
process.exit(0);
