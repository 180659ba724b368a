// Tests interpolation and prediction, in virtual time.

import assert from "node:assert/strict";
import { test } from "node:test";
import { layOut, roundField } from "../src/state/schema.js";
import type { FieldJson, World } from "../src/state.js";
import { type Car, car, type Race, Stage } from "./stage.js";

const TURN = 2 * Math.PI;
const own = ({ cars }: Race) => cars.get(1) ?? assert.fail("no car");

/** Calls `draw` every 10 ms. */
async function film(stage: Stage, ms: number, draw: (now: number) => void): Promise<void> {
  let failure: unknown;
  for (let at = 10; at <= ms; at += 10) {
    stage.clock.setTimeout(() => {
      try {
        draw(stage.clock.now);
      } catch (error) {
        failure ??= error;
      }
    }, at);
  }
  await stage.clock.pass(ms);
  if (failure) throw failure;
}

/** Returns how far the player's own car moves on screen in each 10 ms. */
async function strides(stage: Stage, world: World<Race>, ms: number, before: (now: number) => void = () => {}): Promise<number[]> {
  const places = [own(world.at()).x];
  await film(stage, ms, (now) => {
    before(now);
    places.push(own(world.at(now)).x);
  });
  return places.slice(1).map((place, index) => place - (places[index] as number));
}

function assertWithin(values: number[], least: number, most: number): void {
  assert.ok(
    values.length > 0 && values.every((value) => value >= least - 1e-6 && value <= most + 1e-6),
    `${Math.min(...values)} to ${Math.max(...values)} is not within ${least} to ${most}`,
  );
}

/** A stage whose car moves by one unit for each millisecond of the match. */
async function moving(seed: number, lag: (stage: Stage) => number, isOn = () => true): Promise<[Stage, World<Race>]> {
  const stage = new Stage(seed);
  stage.lag = () => lag(stage);
  own(stage.state).x = stage.time;
  const world = await stage.world();
  stage.run(() => {
    own(stage.state).x = stage.time;
    return isOn();
  });
  await film(stage, 3000, (now) => world.at(now));
  return [stage, world];
}

test("a steady network is shown two ticks behind, at the time that inputs name", async () => {
  const [stage, world] = await moving(1, () => 75);
  await film(stage, 500, (now) => {
    const { x } = own(world.at(now));
    assertWithin([x - (world.shownTime as number)], 0, 0);
    assertWithin([stage.time - x], 174, 176);
  });
});

test("jitter makes the delay longer and not the movement uneven", async () => {
  for (let seed = 1; seed <= 3; seed++) {
    const [stage, world] = await moving(seed, ({ clock }) => 20 + clock.chance() * 120);
    assertWithin(await strides(stage, world, 3000), 9, 11);
    assertWithin([stage.time - (world.shownTime as number)], 200, 250);
  }
});

test("without news it holds still, and after a take-over that has paused the match it moves evenly again", async () => {
  let isOn = true;
  const [stage, world] = await moving(
    1,
    () => 30,
    () => isOn,
  );
  isOn = false;
  assertWithin((await strides(stage, world, 2000)).slice(20), 0, 0);
  assert.equal(world.shownTime, world.time);
  stage.skew -= 2000;
  isOn = true;
  const after = await strides(stage, world, 1500);
  assertWithin(after, 0, 11);
  assertWithin(after.slice(20), 9, 11);
  assertWithin([stage.time - (world.shownTime as number)], 125, 135);
});

test("a match that went back to a save is shown at once", async () => {
  const [stage, world] = await moving(1, () => 0);
  stage.skew -= 4000;
  own(stage.state).x = stage.time;
  stage.begin();
  await film(stage, 500, (now) => world.at(now));
  assertWithin([stage.time - own(world.at()).x], 99, 101);
});

test("after a rest a row starts one tick before its change, turns by the shorter arc, and does not blend a jump", async () => {
  const stage = new Stage();
  own(stage.state).angle = (TURN * 7) / 8;
  stage.state.cars.set(2, car()).set(3, car());
  const world = await stage.world();
  await film(stage, 1000, (now) => world.at(now));
  Object.assign(own(stage.state), { x: 100, angle: TURN / 8, hp: 1 });
  stage.state.cars.set(2, car({ x: 501 })).set(4, car());
  stage.state.cars.delete(3);
  const { time } = stage;
  stage.send();
  const shown: unknown[] = [];
  await film(stage, 120, (now) => {
    const { cars } = world.at(now);
    const { x, angle, hp } = own({ round: 0, cars });
    const row = [Math.round(x), Math.round((angle / TURN) * 360), hp, cars.get(2)?.x, [...cars.keys()].join("")];
    if ([-60, -40, -10, 0].includes(Math.round((world.shownTime as number) - time)) && world.shownTime !== time) shown.push(row);
    else if (world.shownTime === time) shown[3] = row;
  });
  assert.deepEqual(shown, [
    [0, 315, 0, 0, "123"],
    [20, 333, 0, 0, "123"],
    [80, 27, 0, 0, "123"],
    [100, 45, 1, 501, "124"],
  ]);
});

test("drawing reuses its objects, and a page that does not draw keeps only a second of frames", async () => {
  const [stage, world] = await moving(1, () => 0);
  const [shown, drawn] = [world.at(), own(world.at())];
  await stage.clock.pass(5000);
  assertWithin([stage.time - drawn.x], 1100, 1200);
  assert.ok(world.at() === shown && own(shown) === drawn && drawn !== own(world.state));
  assertWithin([stage.time - drawn.x], 99, 101);
});

test("rounding is that of docs/reference/state-tables.md", () => {
  const check = (field: Omit<FieldJson, "path">, cases: [unknown, unknown][]) => {
    const laidOut = layOut({ tables: [{ key: "none", fields: [{ path: ["a"], ...field }] }] }).tables[0]?.fields[0] ?? assert.fail();
    for (const [value, rounded] of cases) assert.equal(roundField(laidOut, value), rounded, `${field.type} ${value}`);
  };
  // biome-ignore format: a table.
  check({ type: "int" }, [[1.5, 2], [-1.5, -1], [-0.2, 0], [1e12, 2 ** 31 - 1], [-1e12, -(2 ** 31)], [Number.NaN, 0], ["1", 0]]);
  // biome-ignore format: a table.
  check({ type: "fixed", scale: 100 }, [[0.345, 0.35], [-0.125, -0.12], [Number.POSITIVE_INFINITY, 0]]);
  // biome-ignore format: a table.
  check({ type: "angle", bits: 8 }, [[-0.03, 255 * (TURN / 256)], [TURN, 0], [7, 29 * (TURN / 256)]]);
  // biome-ignore format: a table.
  check({ type: "float", optional: true }, [[0.1, Math.fround(0.1)], [1e40, 3.4028234663852886e38], [undefined, undefined]]);
  check({ type: "double" }, [[0.1, 0.1]]);
});

interface Controls {
  speed: number;
}

function drive(car: Car, { speed }: Controls): void {
  car.angle += speed / 30;
  car.fuel = (car.fuel ?? 0) + 0.37;
  car.x += speed + (speed === 10 ? 0 : Math.cos(car.angle) + car.fuel / 100);
}

/** Sets up a mock match that moves the player's car by their inputs, with a one-way latency of 75 ms. */
async function driving(seed = 1, jitter = 0) {
  const stage = new Stage(seed);
  stage.lag = () => 75 + stage.clock.chance() * jitter;
  stage.logic = (input: Controls) => {
    const car = stage.state.cars.get(stage.seat) ?? assert.fail();
    drive(car, input);
    car.x = Math.floor(car.x * 16 + 0.5) / 16;
    car.fuel = Math.floor((car.fuel as number) * 4 + 0.5) / 4;
    car.angle = (Math.floor(car.angle * (256 / TURN) + 0.5) & 255) * (TURN / 256);
  };
  const world = await stage.world();
  const match = { isOn: true };
  stage.run(() => match.isOn);
  const me = world.predict("cars", 1, drive, { hz: 25 });
  const steady = (now: number) => me.advance(now, () => ({ speed: 10 }));
  return { stage, world, me, match, steady };
}

test("an undisturbed row is never mispredicted, through jitter, resumes and changes of other fields", async () => {
  for (let seed = 1; seed <= 3; seed++) {
    const { stage, world, me } = await driving(seed, 40);
    await film(stage, 8000, (now) => {
      me.advance(now, () => ({ speed: stage.clock.chance() * 9 }));
      own(stage.state).hp += 1;
      if (stage.clock.chance() < 0.002) stage.cut();
    });
    await stage.clock.pass(2000);
    assert.ok(me.predictions > 50, `${me.predictions} predictions`);
    assert.deepEqual([me.mispredictions, me.row, stage.uncaught], [0, own(world.state), []], `seed ${seed}`);
  }
});

test("a predicted row answers at once, and is drawn evenly between its steps", async () => {
  const { stage, world, me, steady } = await driving();
  steady(stage.clock.now);
  assert.deepEqual([me.row?.x, own(world.state).x], [10, 0]);
  assertWithin(await strides(stage, world, 2000, steady), 2.5, 2.5);
  me.stop();
  assertWithin([own(world.state).x - own(world.at()).x], 5, 40);
});

test("a disturbance counts once and is faded out, unless it is a jump", async () => {
  const { stage, world, me, steady } = await driving();
  await strides(stage, world, 500, steady);
  own(stage.state).x += 100;
  const pushed = await strides(stage, world, 1500, steady);
  assertWithin(pushed, 2.49, 2.5 + 10);
  assertWithin([pushed.reduce((sum, stride) => sum + stride) - 375], 99.99, 100.01);
  assert.equal(me.mispredictions, 1);
  own(stage.state).x += 1000;
  assertWithin([Math.max(...(await strides(stage, world, 500, steady)))], 1000, 1010);
});

test("an acknowledgement before the frame does not set the row back", async () => {
  const { stage, world, me, match, steady } = await driving();
  await strides(stage, world, 500, steady);
  const { logic } = stage;
  match.isOn = false;
  stage.logic = (input) => {
    // The frame of the inputs before this one arrives after this one's acknowledgement.
    stage.push({ type: "match.ack", n: stage.n });
    stage.n -= 1;
    stage.send();
    stage.n += 1;
    logic(input);
  };
  assertWithin(await strides(stage, world, 1000, steady), 2.5, 2.5);
  assert.equal(me.mispredictions, 0);
});

test("it runs a second ahead of a stalled match at most, and makes up for a quarter of a second of sleep", async () => {
  const { stage, world, me, match, steady } = await driving();
  match.isOn = false;
  assertWithin((await strides(stage, world, 3000, steady)).slice(110), 0, 0);
  assert.equal(stage.applied.length, 25);
  match.isOn = true;
  await stage.clock.pass(5000);
  steady(stage.clock.now);
  me.advance(stage.clock.now + 100, () => undefined);
  await stage.clock.pass(500);
  assert.deepEqual([stage.applied.length, me.mispredictions], [25 + 6, 0]);
});

test("an input that is refused leaves the prediction", async () => {
  const { stage, me, match } = await driving();
  match.isOn = false;
  me.advance(stage.clock.now, () => ({ speed: 10, ballast: "x".repeat(5000) }));
  assert.equal(me.row?.x, 10);
  await stage.clock.pass(1);
  assert.deepEqual([me.row?.x, stage.errors], [0, ["too_large"]]);
});

test("inputs that a restored match has forgotten are not replayed", async () => {
  const { stage, me, match, steady } = await driving();
  match.isOn = false;
  await film(stage, 200, steady);
  await stage.clock.pass(200);
  stage.push({ type: "match.ack", n: stage.n });
  await stage.clock.pass(100);
  stage.n = 0;
  stage.state.cars.set(1, car());
  stage.push({ type: "match.reset", seq: 9, n: 0, players: [] });
  stage.begin();
  await stage.clock.pass(100);
  assert.equal(me.row?.x, 0);
});

test("the prediction waits for its row, and follows the seat through a transfer", async () => {
  const { stage, world, me, steady } = await driving();
  await film(stage, 500, steady);
  stage.transfer({ round: 0, cars: new Map([[1, car({ name: "Ben" })]]) }, 7);
  await film(stage, 300, steady);
  assert.deepEqual([me.row, stage.n, own(world.at()).name], [undefined, 0, "Ben"]);
  stage.state.cars.set(7, car({ name: "Ana" }));
  await film(stage, 600, steady);
  assert.ok((world.at().cars.get(7)?.x as number) > (world.state.cars.get(7)?.x as number));
  assert.deepEqual([own(world.at()).x, me.mispredictions], [0, 0]);
});

test("predict names what is wrong with its arguments", async () => {
  const { world } = await driving();
  assert.throws(() => world.predict("cars.hand", 0, () => {}), /top-level table of structs, and "cars.hand" is none/);
  assert.throws(() => world.predict("cars", "1" as never, drive), /the keys of "cars" are numbers, not "1"/);
  assert.throws(() => world.predict("cars", 1, drive, { hz: 0 }), /hz is above 0/);
});
