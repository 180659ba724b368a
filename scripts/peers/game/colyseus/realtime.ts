// The template `realtime` on Colyseus.

import { schema, t } from "@colyseus/schema";
import Race from "../../../../wasm-sdk/typescript/templates/realtime/match.ts";
import { drive, STEP_HZ } from "../../../../wasm-sdk/typescript/templates/realtime/shared/driving.ts";
import { Racer } from "../../../../wasm-sdk/typescript/templates/realtime/shared/state.ts";
import type { Controls } from "../../../../wasm-sdk/typescript/templates/realtime/shared/types.ts";
import { Mirror } from "./mirror.ts";
import { TemplateRoom } from "./template.ts";
import { floatOf, SCALES } from "./wire.ts";

const { x: PLACE, vx: SPEED, angle: ANGLE } = SCALES.racers;

const RacerRow = schema(
  {
    name: t.string(),
    wins: t.uint16(),
    x: t.uint16(),
    y: t.uint16(),
    vx: t.int16(),
    vy: t.int16(),
    angle: t.uint16(),
    passed: t.uint8(),
    mark: t.uint8(),
  },
  "RacerRow",
);
const RaceState = schema({ laps: t.uint8(), countdown: t.uint8(), racers: t.map(RacerRow) }, "RaceState");

Object.assign(Racer, {
  step(racer: Racer, controls: Controls): void {
    drive(racer, controls);
    racer.x = Math.round(racer.x * PLACE) / PLACE;
    racer.y = Math.round(racer.y * PLACE) / PLACE;
    racer.angle = (Math.round(racer.angle * ANGLE) & 4095) / ANGLE;
  },
});

export class RealtimeRoom extends TemplateRoom<Controls> {
  hz = STEP_HZ;
  logic = new Race();
  state = new RaceState();
  racers = new Mirror(this.state.racers, ({ name }: Racer) => new RacerRow({ name }));

  read(input: Uint8Array): Controls | undefined {
    const turn = floatOf(input, 0);
    return input.length === 6 && Math.abs(turn) <= 1 ? { type: "drive", turn, gas: input[1] > 0 } : undefined;
  }

  copy(): void {
    const { laps, countdown, racers } = this.logic.state;
    this.state.laps = laps;
    this.state.countdown = countdown;
    for (const { key, plain, row } of this.racers.follow(racers)) {
      row.wins = plain.wins;
      row.x = Math.round(plain.x * PLACE);
      row.y = Math.round(plain.y * PLACE);
      row.vx = Math.round(plain.vx * SPEED);
      row.vy = Math.round(plain.vy * SPEED);
      row.angle = Math.round(plain.angle * ANGLE);
      row.passed = plain.passed;
      row.mark = this.seats[key - 1].mark;
    }
  }
}
