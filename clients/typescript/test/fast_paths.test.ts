// Tests that the client's fast paths for frames and inputs give the same results as the straightforward code.

import assert from "node:assert/strict";
import { test } from "node:test";
import { copyPayload } from "../src/frames.js";
import { Clock as ShownClock } from "../src/state/clock.js";
import { Clock } from "./cluster.js";

test("a flat payload is copied as JSON would copy it", () => {
  const { chance } = new Clock(1);
  const pick = <T>(all: T[]) => all[Math.floor(chance() * all.length)] as T;
  const names = ["x", "type", "7", "__proto__", "constructor", "toJSON", Symbol("hidden")];
  const values = [0, -0, 0.1, 1e21, Number.NaN, 1 / 0, "", "\ud800", true, false, null, undefined, [-0], new Date(0), () => 1];
  for (let round = 0; round < 2000; round++) {
    const payload = Object.fromEntries(Array.from({ length: round % 4 }, () => [pick(names), pick(values)]));
    assert.notEqual(copyPayload(payload, true), payload);
    assert.deepEqual(copyPayload(payload, true), JSON.parse(JSON.stringify(payload)));
  }
});

test("a payload that JSON would empty is refused, with its field", () => {
  assert.throws(() => copyPayload({ hero: { bag: new Map([["rope", 1]]) } }), /the Map at "bag"/);
  assert.throws(() => copyPayload({ seen: new Set([1]) }, true), /the Set at "seen"/);
  assert.throws(() => copyPayload({ x: Number.NaN }), /the NaN at "x"/);
});

test("the time shown lags by the delay that sorting the arrivals finds", () => {
  const { chance } = new Clock(2);
  for (let count = 1; count < 300; count++) {
    const [clock, tickMs, spreadMs] = [new ShownClock(), 5 + 20 * chance(), 400 * chance()];
    const all = Array.from({ length: count }, (_, tick) => ({ at: tick * tickMs, time: tick * tickMs - spreadMs * chance() }));
    for (const { at, time } of all) clock.hear(at, time, tickMs);
    const now = (count - 1) * tickMs;
    const leadsOf = (ms: number) => all.slice(-200).flatMap(({ at, time }) => (at >= now - ms ? [time - at] : []));
    const best = Math.max(...leadsOf(500));
    const delays = leadsOf(3000).flatMap((lead) => (best - lead <= 250 ? [Math.max(0, best - lead)] : []));
    const jitter = delays.sort((one, other) => one - other)[Math.floor(0.95 * (delays.length - 1))] as number;
    // So early a reading is not held at the newest frame.
    assert.equal(clock.read(-1000), -1000 + (best - jitter - 2 * tickMs), `${count} frames`);
  }
});
