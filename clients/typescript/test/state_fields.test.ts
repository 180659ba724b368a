// Tests handlers that listen to a single field of the synced state.

import assert from "node:assert/strict";
import { test } from "node:test";
import { car, Stage } from "./stage.js";

test("onField reports a field of the root, of all rows and of one row", async () => {
  const stage = new Stage();
  const synced = await stage.world();
  const log: string[] = [];
  const after = async (change: (state: Stage["state"]) => unknown) => {
    change(stage.state);
    await stage.tick();
    return log.splice(0);
  };
  synced.onField("round", (round, before) => log.push(`round ${before}>${round satisfies number}`));
  const stop = synced.onField("cars", "hp", (hp, before, seat) => log.push(`hp${seat satisfies number} ${before}>${hp satisfies number}`));
  synced.onField("cars", 2, "fuel", (fuel, before) => log.push(`fuel ${before}>${fuel}`));
  assert.deepEqual(log.splice(0), ["round undefined>0", "hp1 undefined>0"]);
  assert.deepEqual(await after(({ cars }) => cars.set(1, car({ x: 1, fuel: 1, hand: [1] }))), []);
  assert.deepEqual(await after((state) => state.round++), ["round 0>1"]);
  assert.deepEqual(await after(({ cars }) => cars.set(2, car({ hp: 5, fuel: 2 }))), ["hp2 undefined>5", "fuel undefined>2"]);
  assert.deepEqual(await after(({ cars }) => cars.set(2, car({ hp: 4 }))), ["hp2 5>4", "fuel 2>undefined"]);
  assert.deepEqual(await after(() => stage.begin()), []);
  assert.deepEqual(await after(({ cars }) => cars.delete(2)), []);
  stop();
  assert.deepEqual(await after(({ cars }) => cars.set(2, car({ fuel: 3 }))), ["fuel undefined>3"]);
});

test("onField follows a list by index, and reaches into structs", async () => {
  const stage = new Stage<{ top: { pos: { x: number } }[] }>();
  stage.schema = { tables: [{ key: "none" }, { parent: 0, path: ["top"], key: "index", fields: [{ path: ["pos", "x"], type: "int" }] }] };
  stage.state = { top: [{ pos: { x: 1 } }, { pos: { x: 2 } }] };
  const synced = await stage.world();
  const log: string[] = [];
  synced.on("top", { add: () => {} });
  synced.onField("top", "pos.x", (x, before, at) => log.push(`${at}: ${before}>${x}`));
  synced.onField("top", 0, "pos", (pos, before) => log.push(`first ${before?.x}>${pos.x}`));
  log.length = 0;
  stage.state.top.unshift({ pos: { x: 9 } });
  await stage.tick();
  assert.deepEqual(log, ["2: undefined>2", "0: 1>9", "first 1>9", "1: 2>1"]);
  assert.throws(() => synced.onField("top.pos", "x", () => {}), /"top.pos" is none/);
});

test("onField refuses what it would never report", async () => {
  const synced = await new Stage().world();
  // @ts-expect-error: no such field
  assert.throws(() => synced.onField("cars", "hq", () => {}), /"cars" has no field "hq": it has name, hp, x, angle, fuel/);
  // @ts-expect-error: a map
  assert.throws(() => synced.onField("cars", () => {}), /Use on for maps and lists/);
  // @ts-expect-error: no such table
  assert.throws(() => synced.onField("bars", "hp", () => {}), /the state has no "bars"/);
  // @ts-expect-error: a key of another type
  assert.throws(() => synced.onField("cars", "1", "hp", () => {}), /are numbers/);
  // @ts-expect-error: no handler
  assert.throws(() => synced.onField("round"), /takes names and then a function/);
});
