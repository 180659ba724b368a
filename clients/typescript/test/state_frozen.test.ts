// Tests that a page which freezes, seals or modifies the objects that the client returns sees the same as one that only reads them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { freeze } from "immer";
import type { FieldJson, SchemaJson } from "../src/state.js";
import { Clock } from "./cluster.js";
import { car, Stage } from "./stage.js";
import { Browser } from "./window.js";

interface Unit {
  pos: { x: number };
  hand: number[];
  secret: { gold: number } | undefined;
}

interface Camp {
  wind: { x: number };
  units: Map<number, Unit>;
  piles: { id: number; top: { rank: number }; cards: number[] }[];
  grid: number[][];
  flags: Map<number, boolean>;
}

const int = (...path: string[]): FieldJson => ({ path, type: "int" });
const campWith = (extra: string): SchemaJson => ({
  tables: [
    {
      key: "none",
      fields: [
        { ...int("wind", "x"), smooth: true },
        { ...int(extra), optional: true },
      ],
    },
    {
      parent: 0,
      path: ["units"],
      key: "seat",
      fields: [
        { ...int("pos", "x"), smooth: true },
        { ...int("pos", extra), optional: true },
      ],
    },
    { parent: 1, path: ["hand"], key: "index", fields: [int()] },
    { parent: 1, path: ["secret"], key: "none", fields: [int("gold")] },
    { parent: 0, path: ["piles"], key: "index", fields: [int("id"), int("top", "rank")] },
    { parent: 4, path: ["cards"], key: "index", fields: [int()] },
    { parent: 0, path: ["grid"], key: "index" },
    { parent: 6, path: [], key: "index", fields: [int()] },
    { parent: 0, path: ["flags"], key: "int", fields: [{ path: [], type: "bool", values: ["set"] }] },
  ],
});

/** Returns a value and all objects in it. */
function objectsIn(value: unknown, found = new Set<object>()): Set<object> {
  if (typeof value !== "object" || !value || found.has(value)) return found;
  found.add(value);
  for (const part of value instanceof Map ? value.values() : Object.values(value)) objectsIn(part, found);
  return found;
}

function freezeAll<T>(value: T): T {
  for (const object of objectsIn(value)) Object.freeze(freeze(object));
  return value;
}

function changeAtRandom({ wind, units, piles, grid, flags }: Camp, below: (count: number) => number): void {
  const unit = units.get(below(3));
  const splice = <T>(list: T[] | undefined, item: T) => list?.splice(below(3), below(2), ...(below(3) ? [item] : []));
  const changes = [
    () => Object.assign(wind, { x: below(50) }),
    () => units.set(below(3), { pos: { x: below(50) }, hand: [below(9)], secret: undefined }),
    () => below(2) && units.delete(below(3)),
    () => unit && Object.assign(unit.pos, { x: below(50) }),
    () => unit && Object.assign(unit, { secret: below(3) ? { gold: below(9) } : undefined }),
    () => splice(unit?.hand, below(9)),
    () => splice(piles, { id: below(1e6), top: { rank: below(9) }, cards: [1] }),
    () => splice(piles[0]?.cards, below(9)),
    () => piles.reverse(),
    () => splice(grid, [below(9)]),
    () => splice(grid[0], below(9)),
    () => flags.delete(below(4)) || flags.set(below(4), true),
  ];
  for (let count = below(5); count > 0; count--) changes[below(changes.length)]?.();
}

function walk(unit: Unit | undefined): void {
  if (!unit) return;
  unit.pos.x += 1;
  if (unit.hand.push(unit.pos.x) > 3) unit.hand.shift();
}

/** Plays a seeded match with an upgrade, and passes every value that the page gets to `touch`. Returns copies of those values. */
async function play(seed: number, touch: (value: unknown) => void): Promise<unknown[]> {
  const [stage, { chance }, seen] = [new Stage<Camp>(seed), new Clock(seed), [] as unknown[]];
  stage.schema = campWith("old");
  stage.state = { wind: { x: 0 }, units: new Map(), piles: [], grid: [], flags: new Map() };
  stage.logic = () => walk(stage.state.units.get(1));
  const synced = await stage.world();
  const see = (...values: unknown[]) => {
    touch(values);
    return seen.push(structuredClone(values));
  };
  for (const on of ["on", "onShown"] as const) {
    for (const name of ["", "wind", "units", "units.hand", "units.secret", "piles", "grid", "flags"] as const) {
      const tell = (is: string) => (row: unknown, key: unknown) => see(on, name, is, key, row);
      synced[on](name, { add: tell("add"), change: tell("change"), remove: tell("remove") });
    }
  }
  const prediction =
    seed % 2
      ? synced.predict("units", 1, walk)
      : synced.predictRows(["units", "wind"], ({ units, wind }) => [walk(units.get(1)), wind.x++]);
  for (let tick = 0; tick < 60; tick++) {
    changeAtRandom(stage.state, (count) => Math.floor(chance() * count));
    if (tick === 30) {
      stage.schema = campWith("new");
      stage.begin();
    }
    if (tick === 50) prediction.stop();
    await stage.tick();
    prediction.advance(stage.clock.now, see);
    see(synced.state, synced.at(stage.clock.now));
    see(synced.at(stage.clock.now + 25));
    touch([synced, prediction, stage.match, stage.game, synced.schema]);
  }
  assert.deepEqual([stage.opens.length, stage.uncaught, stage.errors], [1, [], []], `seed ${seed}`);
  assert.deepEqual(synced.state.piles, stage.state.piles);
  return seen;
}

test("freezing and sealing change no state, drawing, prediction or call of a handler", async () => {
  for (let seed = 1; seed <= 6; seed++) {
    const { chance } = new Clock(-seed);
    const locks: ((object: object) => unknown)[] = [Object.freeze, Object.seal, Object.preventExtensions];
    const lockSome = (value: unknown) => {
      for (const object of objectsIn(value)) locks[Math.floor(chance() * 30)]?.(object);
    };
    const expected = await play(seed, () => {});
    for (const touch of [freezeAll, lockSome]) {
      const seen = await play(seed, touch);
      for (const [at, values] of expected.entries()) assert.deepEqual([seed, at, seen[at]], [seed, at, values]);
    }
  }
});

test("a row stays live while it can be written to, also in a frozen table", async () => {
  const stage = new Stage();
  const synced = await stage.world();
  const held = Object.seal(synced.state.cars.get(1));
  freeze(synced.state.cars);
  stage.state.cars.set(1, car({ hp: 5 })).set(2, car());
  await stage.tick();
  assert.equal(synced.state.cars.get(1), held);
  assert.deepEqual([held?.hp, synced.state], [5, stage.state]);
});

test("rows that the page has sorted, removed or replaced are put back when they change", async () => {
  const damages: ((state: Stage["state"]) => unknown)[] = [
    ({ cars }) => cars.get(1)?.hand.sort(),
    ({ cars }) => cars.get(1)?.hand.splice(0),
    ({ cars }) => cars.clear(),
    ({ cars }) => cars.set(1, car()),
    ({ cars }) => Object.assign(cars.get(1) ?? {}, { hand: null, hp: 9 }),
    (state) => Object.assign(state, { cars: [] }),
  ];
  for (const damage of damages) {
    for (const hand of [
      [4, 1, 2],
      [3, 1],
      [3, 1, 2, 0],
    ]) {
      const stage = new Stage();
      stage.state.cars.set(1, car({ hand: [3, 1, 2] }));
      const synced = await stage.world();
      for (const state of [synced.state, synced.at()]) damage(state);
      stage.state.cars.set(1, car({ hand }));
      for (let tick = 0; tick < 10; tick++) await stage.tick();
      assert.deepEqual([synced.state, synced.at(), stage.uncaught], [stage.state, stage.state, []], `${damage}, then ${hand}`);
    }
  }
});

test("a frozen client, match and channel follow the server through a reconnect", async () => {
  const browser = new Browser();
  const game = freezeAll(browser.client(freezeAll({})));
  await browser.done(game.guest("Ana"));
  const match = freezeAll(await browser.done(game.join("m", freezeAll({ team: 1 }))));
  const channel = freezeAll(await browser.done(game.channel("room:a")));
  const heard: unknown[] = [];
  match.on("data", (data) => heard.push(freezeAll(data)));
  channel.on("message", (line) => heard.push(freezeAll(line).text));
  browser.cluster.cut();
  await browser.clock.pass(3000);
  await browser.done(Promise.all([match.send(freezeAll({ move: 1 })), channel.say("hi")]));
  channel.hear({ type: "channel.members", joined: ["ben"], left: [] });
  await browser.done(match.leave());
  assert.deepEqual([heard, channel.members.has("ben"), match.isOver, game.link], [["welcome", { move: 1 }, "hi"], true, true, "online"]);
});

test("a player whom the page has deleted from the roster is in the next one", async () => {
  const stage = new Stage();
  const match = await stage.join();
  for (const seat of [1, 2]) {
    (match.players as Map<number, unknown>).clear();
    stage.push({ type: "match.players", seq: seat, joined: [{ seat }], left: [] });
    await stage.tick();
  }
  assert.deepEqual([...match.players.keys()], [1, 2]);
});

test("a synced state and its prediction work behind any proxy", async () => {
  const stage = new Stage();
  const synced = new Proxy(await stage.world(), {});
  const prediction = new Proxy(
    synced.predict("cars", 1, (own) => own.hp++),
    {},
  );
  prediction.advance(stage.clock.now, () => 1);
  assert.deepEqual([synced.state, prediction.row?.hp], [stage.state, 1]);
});

for (const how of ["predict", "predictRows"]) {
  test(`${how} replays inputs on a frozen struct that has the server's values`, async () => {
    const ship = { x: 0, vel: { x: 1 } };
    const stage = new Stage<{ ships: Map<number, typeof ship> }>();
    stage.schema = { tables: [{ key: "none" }, { parent: 0, path: ["ships"], key: "seat", fields: [int("x"), int("vel", "x")] }] };
    stage.state = { ships: new Map([[1, ship]]) };
    const synced = await stage.world();
    const places: number[] = [];
    const fly = (own: typeof ship, speed: number) => {
      own.vel.x = speed;
      own.x += own.vel.x;
      places.push(own.x);
    };
    const prediction =
      how === "predict"
        ? synced.predict("ships", 1, fly)
        : synced.predictRows(["ships"], ({ ships }, speed: number) => fly(ships.get(1) as typeof ship, speed));
    for (const now of [0, 50, 100]) prediction.advance(now, () => 1);
    freezeAll("row" in prediction ? prediction.row : prediction.state);
    await stage.tick();
    assert.deepEqual([stage.uncaught, places], [[], [1, 2, 3, 1, 2, 3]]);
  });
}
