// Plays a template in the benchmark. Every player sends an input for each step, but only a few decode the state. All players of a room are
// steered from those few copies.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { BEHIND_MS } from "./colyseus/wire.ts";
import { type Figures, measure } from "./meter.ts";
import { type Pilot, type Scene, TEMPLATES, type Template } from "./pilots.ts";
import type { Player, Rows } from "./player.ts";
import { fillRooms, type Run, type Seat, until } from "./seats.ts";
import { quantile } from "./usage.ts";

const SAMPLE = 8;
/** How long to wait before the warm-up, so that the countdown ends, V8 compiles Rapier, and the node forgets the jitter of the start. */
const SETTLE_MS = 12_000;
/** The most time that a stalled player catches up on, as in the client's prediction. */
const CATCH_UP_MS = 250;

/** The combined view of all players of a room that decode the state. Each table is read at most once a tick. */
class SharedScene implements Scene {
  readonly tables = new Map<string, Rows>();

  constructor(readonly watchers: Player[]) {}

  rows<Row>(name: string): Map<number, Row> {
    let rows = this.tables.get(name);
    if (!rows) {
      rows = this.watchers[0].rows(name);
      for (const watcher of this.watchers.slice(1)) for (const [key, row] of watcher.rows(name)) rows.set(key, row);
      this.tables.set(name, rows);
    }
    return rows as Map<number, Row>;
  }
}

/** Makes a seat's steps, and times each from sending to the frame that shows it. */
class Stepper {
  dueMs: number;
  delaysMs: number[] = [];
  readonly pending: object[] = [];
  readonly sentAt: number[] = [];
  readonly pilot: Pilot<object>;

  constructor(
    readonly seat: Seat,
    readonly template: Template,
    scene: Scene,
  ) {
    seat.player.behindMs = BEHIND_MS;
    // Without a pace, the phase of the steps decides the latency. So a timed player drifts through all phases in a second.
    if (seat.decodes && seat.player.inputsShown === undefined) seat.player.pace = 1 - 1 / template.hz;
    this.dueMs = performance.now() + (Math.random() * 1000) / template.hz;
    this.pilot = template.pilot(scene, seat.player.seat);
  }

  advance(now: number): void {
    const { player, decodes } = this.seat;
    const { hz, asBytes } = this.template;
    for (this.dueMs = Math.max(this.dueMs, now - CATCH_UP_MS); this.dueMs <= now; this.dueMs += 1000 / hz / player.pace) {
      // A prediction is at most a second ahead.
      const controls = this.pending.length < hz && this.pilot(this.pending);
      if (!controls) continue;
      this.pending.push(controls);
      this.sentAt.push(performance.now());
      player.step(controls, () => [decodes ? (player.inputs + 1) & 255 : 0, ...asBytes(controls)]);
    }
  }

  hearFrame(): void {
    const waiting = this.waiting();
    while (this.pending.length > (waiting ?? 0)) {
      this.pending.shift();
      const sentAt = this.sentAt.shift() as number;
      if (waiting !== undefined) this.delaysMs.push(performance.now() - sentAt);
    }
  }

  /**
   * Returns how many of the player's inputs no frame has reflected yet. On Colyseus this is known only for a player that decodes, from the
   * marker in its row.
   */
  private waiting(): number | undefined {
    const { player, decodes } = this.seat;
    if (player.inputsShown !== undefined) return player.inputs - player.inputsShown;
    return decodes ? (player.inputs - (player.row(this.template.table, player.seat)?.mark ?? 0)) & 255 : undefined;
  }
}

export async function playTemplate(run: Run, module: string): Promise<Figures> {
  const template = TEMPLATES[module];
  const rooms = await fillRooms(run, { module, rooms: 1, seats: template.seats, sample: SAMPLE });
  const seats = rooms.flat();
  await until("all players have the state", () => seats.every(({ player }) => player.frames > 0));

  let deeds = 0;
  const steppers = rooms.flatMap((room) => {
    const scene = new SharedScene(room.filter((seat) => seat.decodes).map(({ player }) => player));
    const newDeeds = template.referee(scene, new Set(room.map(({ player }) => player.seat)));
    return room.map((seat) => {
      const stepper = new Stepper(seat, template, scene);
      seat.player.onFrame = () => {
        stepper.hearFrame();
        if (seat.player !== scene.watchers[0]) return;
        scene.tables.clear();
        deeds += newDeeds();
      };
      return stepper;
    });
  });
  setInterval(() => {
    const now = performance.now();
    for (const stepper of steppers) if (stepper.dueMs <= now) stepper.advance(now);
  }, 1);

  await sleep(SETTLE_MS);
  deeds = 0;
  await sleep(run.warmupMs);
  for (const stepper of steppers) stepper.delaysMs = [];
  const figures = await measure(run, seats, template.hz);
  const endMs = performance.now();
  const deedsPerMinute = (deeds / seats.length / (run.warmupMs + run.measuredMs)) * 60_000;
  await until("all inputs have shown", () => steppers.every(({ sentAt }) => sentAt.length === 0 || sentAt[0] > endMs));
  assert(deedsPerMinute >= template.deedsMin, `the game is not played: ${deedsPerMinute} ${template.deeds} a player and minute`);
  const delaysMs = steppers.flatMap((stepper) => stepper.delaysMs);
  return { ...figures, input_p50_ms: quantile(delaysMs, 0.5), input_p99_ms: quantile(delaysMs, 0.99), deeds_per_minute: deedsPerMinute };
}
