// Prints sample steps of `drive`, which godot/tests/same_steps.gd then repeats in GDScript to compare the results.

import { test } from "rookery/testing";
import { autopilot, drive, onGrid } from "./shared/driving.ts";
import { Racer } from "./shared/state.ts";
import type { Controls } from "./shared/types.ts";

const STEPS = 3000;

test("a car drives laps, leaves the road and comes to rest", () => {
  const racer = Racer.create(onGrid(0));
  for (let step = 0; step < STEPS; step++) {
    const isAstray = step % 1000 >= 700;
    const turn = isAstray ? 0.3 * Math.sin(step / 40) : autopilot(racer).turn;
    // The schema of inputs rounds `turn` to hundredths.
    const input: Controls = { type: "drive", turn: Math.round(turn * 100) / 100, gas: step % 1000 < 900 };
    const before = { ...racer };
    Racer.step(racer, input, drive);
    console.log(`step ${JSON.stringify({ before, input, after: racer })}`);
  }
});
