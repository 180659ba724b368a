// Tests sets in synced state, and the defaults of a page's own schema.

import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { createElement } from "react";
import { useRow, useSynced } from "../src/state/react.js";
import type { SchemaJson, TableJson } from "../src/state.js";
import { Stage } from "./stage.js";

const { act, create } = createRequire(import.meta.url)("react-test-renderer");
Object.assign(globalThis, { IS_REACT_ACT_ENVIRONMENT: true });

interface Room {
  round: number;
  ready: Set<string>;
  cars: Map<number, { x: number; keys: Set<number> }>;
}

const MEMBER: TableJson["fields"] & {} = [{ path: [], type: "bool", values: ["set"] }];
const ROOT: TableJson = { key: "none", fields: [{ path: ["round"], type: "int" }] };
const CARS: TableJson = { parent: 0, path: ["cars"], key: "seat", fields: [{ path: ["x"], type: "int" }] };
const READY: TableJson = { parent: 0, path: ["ready"], key: "text", fields: MEMBER };
const ROOM: SchemaJson = { tables: [ROOT, CARS, READY, { parent: 1, path: ["keys"], key: "int", fields: MEMBER }] };

/** Sets up a mock match whose state has sets. They are given as Maps, which is how the test's encoder takes them. */
function room() {
  const stage = new Stage<Room>();
  const [ready, keys] = [new Map([["ana", true]]), new Map([[7, true]])];
  stage.schema = ROOM;
  stage.state = { round: 0, ready, cars: new Map([[1, { x: 0, keys }]]) } as never;
  return { stage, ready };
}

test("a set is one Set that changes in place, for handlers, for the past and for a prediction", async () => {
  const { stage, ready } = room();
  const world = await stage.world();
  const set = world.state.ready;
  assert.deepEqual(world.state, { round: 0, ready: new Set(["ana"]), cars: new Map([[1, { x: 0, keys: new Set([7]) }]]) });
  const calls: string[] = [];
  world.on("ready", {
    add: (member, key) => calls.push(`add ${member} ${key}`),
    change: () => calls.push("change"),
    remove: (member, key) => calls.push(`remove ${member} ${key}`),
  });
  world.on("cars.keys", { add: (member, _, parents) => calls.push(`key ${parents} ${member}`) });
  world.at(stage.clock.now);
  ready.set("ben", true).delete("ana");
  await stage.tick();
  assert.deepEqual([world.state.ready === set, set], [true, new Set(["ben"])]);
  assert.deepEqual(world.at(stage.clock.now).ready, new Set(["ana"]));
  for (let ticks = 0; ticks < 5; ticks++) await stage.tick();
  assert.deepEqual(world.at(stage.clock.now).ready, new Set(["ben"]));
  stage.begin();
  await stage.tick();
  assert.deepEqual(calls, ["add ana ana", "key 1 7", "remove ana ana", "add ben ben"]);

  const me = world.predict("cars", 1, (car, key: number) => car.keys.add(key));
  me.advance(stage.clock.now, () => 8);
  assert.deepEqual([me.row?.keys, world.state.cars.get(1)?.keys], [new Set([7, 8]), new Set([7])]);

  stage.schema = { tables: [ROOT, CARS, { ...READY, fields: [{ path: [], type: "bool" }] }] };
  me.stop();
  stage.begin();
  await stage.tick();
  assert.deepEqual(world.state.ready, new Map([["ben", true]]));
});

test("a component renders again when the members of its set have changed", async () => {
  const { stage, ready } = room();
  const world = await stage.world();
  const renders: string[] = [];
  const shows = (text: string) => renders[renders.push(text) - 1];
  const parts = [() => shows(`all ${[...useSynced(world, ({ ready }) => ready)]}`), () => shows(`one ${useRow(world, "ready", "ben")}`)];
  await act(async () => void create(parts.map((part, key) => createElement(part, { key }))));
  for (const change of [() => stage.state.round++, () => ready.set("ben", true), () => ready.delete("ana")]) {
    change();
    await act(() => stage.tick());
  }
  assert.deepEqual(renders, ["all ana", "one undefined", "all ana,ben", "one ben", "all ben"]);
});

test("a page's own defaults fill only what the match lacks, with a copy for each row", async () => {
  const stage = new Stage<object>();
  stage.schema = { tables: [ROOT, CARS] };
  stage.state = { round: 0, cars: new Map([1, 2].map((seat) => [seat, { x: 0 }])) };
  const page = { tables: [ROOT, { ...CARS, fields: [...(CARS.fields ?? []), { path: ["hp"], type: "int" }] }, ...ROOM.tables.slice(2)] };
  const preset = (name: string, make: () => unknown): [string[], () => unknown] => [[name], make];
  const defaults = new Map([
    ["", [preset("round", () => 9), preset("ready", () => new Set(["bot"]))]],
    ["cars", [preset("x", () => 9), preset("hp", () => 100), preset("keys", () => new Set([1]))]],
  ]);
  const state = (await stage.world({ create: () => ({}), toJSON: () => page, defaults: () => defaults })).state as Room;
  const cars = new Map([1, 2].map((seat) => [seat, { x: 0, hp: 100, keys: new Set([1]) }]));
  assert.deepEqual(state, { round: 0, ready: new Set(["bot"]), cars });
  assert.notEqual(state.cars.get(1)?.keys, state.cars.get(2)?.keys);
});
