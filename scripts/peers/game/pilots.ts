// Defines how the benchmark plays each template: with the autopilot of the template's own bot, the same on every server. A referee
// function counts game events that prove real play.

import * as arena from "../../../wasm-sdk/typescript/templates/arena/shared/autopilot.ts";
import * as flying from "../../../wasm-sdk/typescript/templates/arena/shared/flying.ts";
import type { Ship, Shot } from "../../../wasm-sdk/typescript/templates/arena/shared/state.ts";
import type { Controls as Fly } from "../../../wasm-sdk/typescript/templates/arena/shared/types.ts";
import * as physics from "../../../wasm-sdk/typescript/templates/physics/shared/autopilot.ts";
import * as running from "../../../wasm-sdk/typescript/templates/physics/shared/running.ts";
import { BALL, type Runner, type Thing } from "../../../wasm-sdk/typescript/templates/physics/shared/state.ts";
import type { Controls as Run } from "../../../wasm-sdk/typescript/templates/physics/shared/types.ts";
import * as driving from "../../../wasm-sdk/typescript/templates/realtime/shared/driving.ts";
import type { Controls as Drive } from "../../../wasm-sdk/typescript/templates/realtime/shared/types.ts";
import { BEHIND_MS, floatBytes } from "./colyseus/wire.ts";

export interface Scene {
  rows<Row>(table: string): Map<number, Row>;
}

/**
 * A function that returns the controls of a player's next step, if there is one. `pending` holds controls that were sent but are not yet
 * visible in the scene.
 */
export type Pilot<Controls> = (pending: Controls[]) => Controls | undefined;

export interface Template<Controls = object> {
  hz: number;
  seats: number;
  /** The name of the state table that has a row for each seat. */
  table: string;
  /** The name of the game events that the referee counts as proof of real play. `deedsMin` is the minimum per player and minute. */
  deeds: string;
  deedsMin: number;
  pilot(scene: Scene, seat: number): Pilot<Controls>;
  /** Returns a function to call after each tick. It counts these seats' new game events that prove real play. */
  referee(scene: Scene, seats: Set<number>): () => number;
  /** Encodes the controls as the bytes that the Colyseus room reads. */
  asBytes(controls: Controls): number[];
}

function predict<Row, Controls>(row: Row, pending: Controls[], step: (row: Row, controls: Controls) => void): Row {
  const ahead = { ...row };
  for (const controls of pending) step(ahead, controls);
  return ahead;
}

const race: Template<Drive> = {
  hz: driving.STEP_HZ,
  seats: 8,
  table: "racers",
  deeds: "laps",
  deedsMin: 2,
  pilot: (scene, seat) => (pending) => {
    const car = scene.rows<driving.Car>("racers").get(seat);
    if (!car || scene.rows<{ countdown: number }>("").get(0)?.countdown) return undefined;
    const skill = 0.7 + (0.25 * seat) / race.seats;
    return { ...driving.autopilot(predict(car, pending, driving.drive)), gas: Math.random() < skill };
  },
  referee(scene) {
    let passed = 0;
    return () => {
      const before = passed;
      passed = 0;
      for (const car of scene.rows<driving.Car>("racers").values()) passed += car.passed;
      return Math.max(0, passed - before) / driving.TRACK.length;
    };
  },
  asBytes: ({ turn, gas }) => [Number(gas), ...floatBytes(turn)],
};

const fight: Template<Fly> = {
  hz: flying.STEP_HZ,
  seats: 34,
  table: "ships",
  deeds: "hits",
  deedsMin: 2,
  pilot(scene, seat) {
    let [steps, foe] = [seat, 0];
    return (pending) => {
      const ships = scene.rows<Ship>("ships");
      const ship = ships.get(seat);
      // Choosing looks at every ship, so a pilot does it in every fifth step.
      if (++steps % 5 === 0) foe = arena.chooseFoe(seat, ships);
      if (ship) return arena.autopilot(predict(ship, pending, flying.fly), ships.get(foe), scene.rows("orbs"));
      // No decoding player sees the ship. It flies a wide circle until one does.
      const aim = (seat + steps / 80) % (2 * Math.PI);
      return { type: "fly", x: 0.85 * Math.cos(aim), y: 0.85 * Math.sin(aim), aim, fire: false };
    };
  },
  referee(scene, seats) {
    let shots = new Map<number, Shot>();
    return () => {
      const before = shots;
      shots = scene.rows("shots");
      return [...shots].filter(([key, { by, hit }]) => hit && seats.has(by) && !before.has(key)).length;
    };
  },
  asBytes: ({ x, y, aim, fire }) => [Number(fire), ...floatBytes(x), ...floatBytes(y), ...floatBytes(aim), BEHIND_MS],
};

const football: Template<Run> = {
  hz: running.STEP_HZ,
  seats: 8,
  table: "runners",
  deeds: "kicks",
  deedsMin: 1,
  pilot: (scene, seat) => (pending) => {
    const [runner, ball] = [scene.rows<Runner>("runners").get(seat), scene.rows<Thing>("things").get(BALL)];
    if (!runner || !ball) return undefined;
    return physics.autopilot(predict(runner, pending, running.run), { x: ball.x, y: ball.y + 0.4 * Math.sin(Date.now() / 700 + seat) });
  },
  referee(scene) {
    let last = { x: 0, y: 0, isFlying: false };
    return () => {
      const { x, y } = scene.rows<Thing>("things").get(BALL) as Thing;
      // Metres a step: twice as fast as anybody runs, but no jump to a kick-off.
      const speed = Math.hypot(x - last.x, y - last.y);
      const wasFlying = last.isFlying;
      last = { x, y, isFlying: speed > 0.32 && speed < 1 };
      return Number(last.isFlying && !wasFlying);
    };
  },
  asBytes: ({ x, y, kick }) => [Number(kick), ...floatBytes(x), ...floatBytes(y)],
};

export const TEMPLATES = { realtime: race, arena: fight, physics: football } as Record<string, unknown> as Record<string, Template>;
