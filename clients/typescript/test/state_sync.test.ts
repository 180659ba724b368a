// Tests `sync`, the live copy of the state and its handlers, and what the client sends to the server.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ref } from "@vue/reactivity";
import { buildSync } from "esbuild";
import type { SchemaJson, TableJson, World } from "../src/state.js";
import { car, RACE, type Race, Stage } from "./stage.js";
import { watch } from "./window.js";

/** Registers handlers for the table `name`, and returns the list in which their calls are recorded. */
// biome-ignore lint/suspicious/noExplicitAny: any state.
function listen(world: World<any>, name: string, show = (row: never): unknown => row): string[] {
  const calls: string[] = [];
  const text = (row: unknown) => JSON.stringify(show(row as never));
  world.on(name, {
    add: (row, key, parents) => calls.push(`add ${[...parents, key].join("/")} ${text(row)}`),
    change: (row, key, before, parents) => calls.push(`change ${[...parents, key].join("/")} ${text(before)} to ${text(row)}`),
    remove: (row, key, parents) => calls.push(`remove ${[...parents, key].join("/")} ${text(row)}`),
  });
  return calls;
}

const hp = ({ hp }: { hp: number }) => hp;
const own = (stage: Stage) => stage.state.cars.get(1) ?? assert.fail();

for (const encoding of ["json", "msgpack"] as const) {
  test(`loading /state makes the session ask for state, and frames before sync count, in ${encoding}`, async () => {
    const stage = new Stage();
    const { sync } = stage.module;
    const match = await stage.join(encoding);
    for (stage.state.round = 1; stage.state.round < 40; stage.state.round++) await stage.tick();
    await stage.tick();
    assert.deepEqual((await sync<Race>(match)).state, stage.state);
    assert.deepEqual(
      stage.opens.map(({ state }) => state),
      [1],
    );
    assert.deepEqual(stage.confirmed, [1, 17, 33]);
  });

  test(`/state that is loaded after the join resumes the session once, in ${encoding}`, async () => {
    const stage = new Stage();
    const match = await stage.join(encoding);
    const sent = match.send("under way");
    const worlds = await stage.done(Promise.all([stage.module.sync<Race>(match), stage.module.sync<Race>(match), sent]));
    assert.deepEqual([worlds[0].state, worlds[1].state], [stage.state, stage.state]);
    assert.deepEqual(
      stage.opens.map(({ state }) => state),
      [undefined, 1],
    );
    assert.deepEqual(stage.applied, ["under way"]);
  });
}

test("a bundler keeps the line that asks for state with sync, and nothing of /state without it", () => {
  const bundle = (contents: string) =>
    buildSync({ stdin: { contents, resolveDir: "." }, bundle: true, minify: true, write: false }).outputFiles[0]?.text ?? "";
  assert.match(bundle('import { sync } from "./src/state.ts"; console.log(sync)'), /globalThis\.rookeryReceiver=/);
  assert.doesNotMatch(bundle('import { Rookery } from "./src/index.ts"; console.log(Rookery)'), /rookeryReceiver=|damaged/);
});

test("sync says why there will be no state", async () => {
  const plain = new Stage();
  plain.schema = undefined;
  await assert.rejects(plain.world(), { name: "RookeryError", code: "not_synced", message: "the module race has no synced state" });
  await assert.rejects(plain.module.sync(plain.game.quick("race") as never), /await the join/);

  for (const end of ["ended", "left", "aborted"]) {
    const stage = new Stage();
    stage.hasView = false;
    const { sync } = stage.module;
    const [match, abort] = [await stage.join(), new AbortController()];
    const waiting = watch(sync(match, undefined, abort));
    await stage.clock.pass(100);
    assert.equal(waiting.is, "pending");
    if (end === "ended") stage.push({ type: "match.ended", result: null });
    else if (end === "left") void match.leave();
    else abort.abort();
    await stage.clock.pass(100);
    assert.equal(waiting.is, end === "aborted" ? "AbortError" : "match.closed");
    if (end !== "aborted") await assert.rejects(sync(match), { code: "match.closed" });
  }
});

test("a match whose end comes in one turn with its join still shows its last state", async () => {
  const stage = new Stage();
  const { sync } = stage.module;
  const match = await stage.join();
  const release = match.hold();
  stage.push({ type: "match.ended", result: null });
  await stage.clock.pass(100);
  const syncing = sync(match);
  release();
  assert.equal((await stage.done(syncing)).state.cars.get(1).name, "Ana");
});

test("a second join does not sync to the view of the first", async () => {
  const stage = new Stage();
  await stage.world();
  stage.state.round = 9;
  const world = await stage.done(stage.game.quick("race").then((match) => stage.module.sync<Race>(match).then(({ state }) => state.round)));
  assert.equal(world, 9);
});

test("handlers hear of rows, nested rows and fields of the root, after the whole frame", async () => {
  const stage = new Stage();
  const world = await stage.world();
  const [cars, hands, round] = [listen(world, "cars", hp), listen(world, "cars.hand"), listen(world, "round")];
  const root = listen(world, "", ({ round }: Race) => round);
  const seen: unknown[] = [];
  world.on("cars", { add: () => seen.push(structuredClone(world.state)) });
  stage.state.cars.set(2, car({ hp: 5, hand: [7, 8] }));
  own(stage).hp = 3;
  stage.state.round = 1;
  await stage.tick();
  assert.deepEqual(seen[1], stage.state);
  stage.state.cars.set(2, car({ hp: 5, hand: [8] }));
  await stage.tick();
  world.on("cars", { remove: ({ hand }) => seen.push(hand) });
  stage.state.cars.delete(2);
  await stage.tick();
  assert.deepEqual(seen[2], [8]);
  assert.deepEqual(cars, ["add 1 0", "add 2 5", "change 1 0 to 3", "remove 2 5"]);
  assert.deepEqual(hands, ["add 2/0 7", "add 2/1 8", "change 2/1 8 to 7", "remove 2/1 7", "change 2/0 7 to 8", "remove 2/0 8"]);
  assert.deepEqual(round, ["add  0", "change  0 to 1"]);
  assert.deepEqual(root, round);
  assert.throws(() => world.on("car" as "cars", {}), /the state has no "car": it has round, cars/);
});

test("a field with a rule of its own changes its row", async () => {
  const stage = new Stage();
  const calls = listen(await stage.world(), "cars", ({ fuel }: { fuel: number }) => fuel);
  for (own(stage).fuel of [1, 2, undefined]) await stage.tick();
  assert.deepEqual(calls.slice(1), ["change 1 undefined to 1", "change 1 1 to 2", "change 1 2 to undefined"]);
});

test("objects keep their identity through resumes, resets and catch-ups, and only real changes are reported", async () => {
  const stage = new Stage();
  stage.state.cars.set(2, car({ hand: [1] })).set(3, car());
  const world = await stage.world();
  const objects = () => [world.state, world.state.cars, world.state.cars.get(2), world.state.cars.get(2)?.hand];
  const [before, calls] = [objects(), listen(world, "cars", hp)];
  let frames = 0;
  world.subscribe(() => frames++);
  stage.cut();
  own(stage).hp = 1;
  stage.state.cars.delete(3);
  await stage.clock.pass(1000);
  stage.push({ type: "match.reset", seq: 5, n: 0, players: [] });
  stage.begin();
  await stage.tick("catch-up", ["/2/0"]);
  assert.deepEqual(calls.slice(3), ["remove 3 0", "change 1 0 to 1"]);
  assert.equal(frames, 1);
  assert.ok(objects().every((object, index) => object === before[index]));
});

test("a new schema is matched by name, and the page's own gives what the server lacks", async () => {
  const [root, cars, hand] = RACE.tables as [TableJson, TableJson, TableJson];
  const fields = cars.fields ?? [];
  const page: SchemaJson = {
    tables: [
      root,
      { ...cars, fields: [...fields, { path: ["look", "hat"], type: "enum", values: ["cap", "crown"] }] },
      hand,
      { parent: 0, path: ["walls"], key: "index" },
      { parent: 0, path: ["viewers"], key: "seat", viewers: true },
    ],
  };
  const stage = new Stage<object>();
  const world = await stage.world({ create: () => ({}), toJSON: () => page });
  const { state } = world as World<Race>;
  const ana = state.cars.get(1);
  assert.deepEqual(state, { round: 0, walls: [], cars: new Map([[1, { ...car({ name: "Ana" }), look: { hat: "cap" } }]]) });
  const calls = listen(world, "cars", hp);

  stage.schema = {
    tables: [
      { key: "none" },
      { ...cars, fields: [{ path: ["look", "hat"], type: "text" }, { path: ["level"], type: "int" }, ...fields.slice(1).reverse()] },
      { ...hand, key: "text" },
    ],
  };
  const upgraded = { hp: 4, x: 1, angle: 0, look: { hat: "crown" }, level: 2, hand: new Map([["ace", 1]]) };
  stage.state = { cars: new Map([[1, upgraded]]) };
  stage.begin();
  await stage.tick();
  assert.equal(state.cars.get(1), ana);
  assert.deepEqual(state, { round: 0, walls: [], cars: new Map([[1, { ...upgraded, name: "" }]]) });
  stage.schema = { tables: [...stage.schema.tables, { parent: 0, path: ["walls"], key: "index" }] };
  stage.begin();
  await stage.tick();
  assert.deepEqual(calls, ["add 1 0", "change 1 0 to 4"]);
});

test("a schema that can only create gives the root's defaults, without the viewers", async () => {
  const stage = new Stage<object>();
  stage.schema = { tables: [...RACE.tables, { parent: 0, path: ["viewers"], key: "seat", viewers: true }] };
  const world = await stage.world({ create: () => ({ round: 7, title: "new", viewers: new Map() }) });
  assert.deepEqual(world.state, { ...stage.state, title: "new" });
});

test("names and keys such as __proto__ are text", async () => {
  const stage = new Stage<object>();
  const fields = [{ path: ["constructor", "name"], type: "text" } as const, { path: ["__proto__", "polluted"], type: "int" } as const];
  stage.schema = { tables: [{ key: "none" }, { parent: 0, path: ["toString"], key: "text", fields }] };
  stage.state = { toString: new Map([["__proto__", JSON.parse('{"constructor":{"name":"\\ufeffx"},"__proto__":{"polluted":1}}')]]) };
  assert.deepEqual((await stage.world()).state, stage.state);
  assert.ok(!("polluted" in {}));
});

test("after a transfer the rows are other rows", async () => {
  const stage = new Stage();
  const world = await stage.world();
  const [{ cars }, calls] = [world.state, listen(world, "cars", hp)];
  world.at();
  stage.transfer({ round: 4, cars: new Map([[1, car({ hp: 9 })]]) }, 2);
  await stage.tick();
  assert.deepEqual(calls, ["add 1 0", "remove 1 0", "add 1 9"]);
  assert.deepEqual([world.state, world.at()], [stage.state, stage.state]);
  assert.equal(world.state.cars, cars);
  stage.schema = undefined;
  stage.transfer(stage.state, 1);
  await stage.clock.pass(200);
  assert.deepEqual([calls.at(-1), cars.size, world.at().cars.size], ["remove 1 9", 0, 0]);
});

test("a world and its prediction work in Vue's ref", async () => {
  const stage = new Stage();
  const world = ref(await stage.world()).value;
  const me = ref(world.predict("cars", 1, () => {})).value;
  assert.deepEqual([world.at(), me.row], [stage.state, own(stage)]);
});

test("a handler that throws harms neither the copy nor other handlers, and a closed world leaves another alone", async () => {
  const stage = new Stage();
  const world = await stage.world();
  const other = await stage.module.sync<Race>(stage.match);
  world.on("cars", { change: () => assert.fail("planted") });
  const calls = listen(world, "cars", hp);
  other.close();
  for (own(stage).hp of [1, 2]) await stage.tick();
  assert.deepEqual([calls.length, stage.uncaught.length, stage.opens.length, other.state.cars.get(1)?.hp], [3, 2, 1, 0]);
  assert.deepEqual(world.state, stage.state);
});

test("a damaged frame costs the connection and not the state, and an unknown one is ignored", async () => {
  const stage = new Stage();
  const world = await stage.world();
  stage.raw(Uint8Array.of(0xc1, 7, 1, 2, 3));
  stage.raw(Uint8Array.of(0xc1, 80, 1, 2, 3));
  await stage.tick();
  assert.equal(stage.opens.length, 1);
  stage.raw(Uint8Array.of(0xc1, 0, 1, 0, 0xff));
  stage.state.round = 3;
  await stage.clock.pass(1000);
  assert.deepEqual([world.state, stage.errors, stage.opens.length, stage.uncaught], [stage.state, ["internal"], 2, []]);
});

test("64 KiB are confirmed at once, and traffic is counted by table", async () => {
  const stage = new Stage();
  const world = await stage.world();
  for (own(stage).name of ["a".repeat(40_000), "b".repeat(40_000), "c"]) await stage.tick();
  assert.deepEqual(stage.confirmed, [1, 3]);
  const { frames, bytes, tables } = world.traffic;
  assert.deepEqual([frames, Math.floor(bytes / 1000), Math.floor((tables.get("cars") ?? 0) / 1000)], [4, 80, 80]);
});

test("compact inputs share the numbers of match.send, carry the time shown, and are settled by frames", async () => {
  const stage = new Stage();
  const world = await stage.world();
  world.send("a");
  void stage.match.send("b");
  world.at();
  world.send("c");
  await stage.tick();
  assert.deepEqual(stage.arrived, [
    { n: 1, data: "a", isCompact: true, shown: undefined },
    { n: 2, data: "b", isCompact: false },
    { n: 3, data: "c", isCompact: true, shown: Math.round(world.shownTime ?? assert.fail()) },
  ]);
  stage.run();
  await stage.clock.pass(11_000);
  assert.equal(stage.arrived.length, 3);
});

test("a frame that comes before the answer does not hide that an input of match.send has failed", async () => {
  const stage = new Stage();
  await stage.world();
  stage.logic = () => {
    stage.send();
    stage.push({ type: "error", id: 3, code: "match.input_failed" });
  };
  await assert.rejects(stage.done(stage.match.send("fails")), { code: "match.input_failed" });
});

test("a compact input that is lost or refused is repeated as a request, although frames go on", async () => {
  const stage = new Stage();
  const world = await stage.world();
  stage.run();
  stage.isLimited = () => stage.arrived.length <= 2;
  world.send("refused");
  await stage.clock.pass(500);
  assert.deepEqual(
    stage.arrived.map(({ isCompact }) => isCompact),
    [true, false, false],
  );
  stage.logic = () => {
    stage.n -= 1;
    stage.applied.pop();
    stage.logic = () => {};
  };
  world.send("lost");
  await stage.clock.pass(10_500);
  assert.deepEqual(stage.applied, ["refused", "lost"]);
});

test("an input that is too large is not sent, and is reported", async () => {
  const stage = new Stage();
  const world = await stage.world();
  for (const input of ["x".repeat(5000), "y".repeat(2000), "z"]) world.send(input);
  assert.throws(() => world.send(1n), TypeError);
  await stage.tick();
  assert.deepEqual([stage.errors, stage.applied, stage.opens.length], [["too_large"], ["y".repeat(2000), "z"], 1]);
});

test("inputs of both kinds are applied once and in order, whatever happens to the connection", async () => {
  for (let seed = 1; seed <= 5; seed++) {
    const stage = new Stage(seed);
    const { clock } = stage;
    const world = await stage.world(undefined, seed % 2 ? "json" : "msgpack");
    stage.lag = () => clock.chance() * 60;
    stage.isLimited = () => clock.chance() < 0.02;
    stage.run();
    const inputs = Array.from({ length: 150 }, (_, index) => index);
    for (const input of inputs) {
      if (clock.chance() < 0.2) void stage.match.send(input);
      else world.send(input);
      if (clock.chance() < 0.02) stage.cut();
      await clock.pass(30);
    }
    stage.isLimited = () => false;
    await clock.pass(3000);
    assert.deepEqual(stage.applied, inputs, `seed ${seed}`);
  }
});
