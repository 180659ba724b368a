// The template `physics` on Colyseus, with the same package of Rapier. All rooms share one instance of it.

import { schema, t } from "@colyseus/schema";
import Football from "../../../../wasm-sdk/typescript/templates/physics/match.ts";
import { run, STEP_HZ } from "../../../../wasm-sdk/typescript/templates/physics/shared/running.ts";
import { Runner, type Thing } from "../../../../wasm-sdk/typescript/templates/physics/shared/state.ts";
import type { Controls } from "../../../../wasm-sdk/typescript/templates/physics/shared/types.ts";
import { Mirror } from "./mirror.ts";
import { TemplateRoom } from "./template.ts";
import { floatOf, SCALES } from "./wire.ts";

const { x: METRE, angle: ANGLE } = SCALES.things;

const RunnerRow = schema(
  { name: t.string(), team: t.string(), x: t.int16(), y: t.int16(), vx: t.int16(), vy: t.int16(), isKicking: t.boolean(), mark: t.uint8() },
  "RunnerRow",
);
const ThingRow = schema({ kind: t.string(), size: t.float32(), x: t.int16(), y: t.int16(), angle: t.uint16() }, "ThingRow");
const Pitch = schema(
  { runners: t.map(RunnerRow), things: t.map(ThingRow), red: t.uint8(), blue: t.uint8(), cheer: t.string(), hasWon: t.boolean() },
  "Pitch",
);

// The results of `run` need no rounding.
Object.assign(Runner, { step: run });

export class PhysicsRoom extends TemplateRoom<Controls> {
  hz = STEP_HZ;
  logic = new Football();
  state = new Pitch();
  runners = new Mirror(this.state.runners, ({ name, team }: Runner) => new RunnerRow({ name, team }));
  things = new Mirror(this.state.things, ({ kind, size }: Thing) => new ThingRow({ kind, size }));

  read(input: Uint8Array): Controls | undefined {
    const x = floatOf(input, 0);
    const y = floatOf(input, 1);
    return input.length === 10 && Math.abs(x) <= 1 && Math.abs(y) <= 1 ? { type: "run", x, y, kick: input[1] > 0 } : undefined;
  }

  copy(): void {
    const { state } = this;
    const { runners, things, goals, cheer } = this.logic.state;
    state.red = goals.red;
    state.blue = goals.blue;
    state.cheer = cheer?.team ?? "";
    state.hasWon = cheer?.hasWon ?? false;
    for (const { key, plain, row } of this.runners.follow(runners)) {
      row.x = Math.round(plain.x * METRE);
      row.y = Math.round(plain.y * METRE);
      row.vx = Math.round(plain.vx * METRE);
      row.vy = Math.round(plain.vy * METRE);
      row.isKicking = plain.isKicking;
      row.mark = this.seats[key - 1].mark;
    }
    for (const { plain, row } of this.things.follow(things)) {
      row.x = Math.round(plain.x * METRE);
      row.y = Math.round(plain.y * METRE);
      row.angle = Math.round(plain.angle * ANGLE) & 1023;
    }
  }
}
