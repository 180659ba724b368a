// Tests synced state on real nodes, with a script as the match logic. No test here depends on timing.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { waiter } from "../../../tests/rig/waiting.mjs";
import type { Encoding, Rookery } from "../src/index.js";
import type { World } from "../src/state.js";
import { BINARY, type Node, publish, startNode, temporaryFolder } from "./node.js";
import { load, loadState } from "./window.js";

const DIRECT = { "cluster.direct": "true" };

interface Car {
  x: number;
  angle: number;
  steps: number;
  hand: number[];
}

interface Race {
  cars: Map<number, Car>;
}

function drive(car: Car, { turn }: { turn: number }): void {
  car.angle += turn;
  car.x += Math.cos(car.angle) * 3;
  car.steps += 1;
}

const SCRIPT = `
import { t } from "rookery";
const Car = t.struct({ x: t.fixed(1 / 16).smooth(), angle: t.angle(10).smooth(), steps: t.int(), hand: t.list(t.int()).owner() });
const State = t.struct({ cars: t.bySeat(Car) });
${drive}
export default class {
  static manifest = { name: "race", tickHz: 20, maxPlayers: 8, durability: "replicated" };
  static schema = State;
  state = State.create();
  join(ctx, { seat }) { this.state.cars.set(seat, Car.create({ hand: [seat, 42] })); }
  leave(ctx, seat) { this.state.cars.delete(seat); }
  message(ctx, seat, input) { Car.step(this.state.cars.get(seat), input, drive); }
  tick() {}
}`;

interface Range {
  ships: Map<number, { x: number; fired: number }>;
  shots: Map<string, { by: number; x: number; life: number }>;
}

function act({ ships, shots }: Range, { dx, fire }: { dx: number; fire: boolean }, seat: number): void {
  const ship = ships.get(seat);
  if (!ship) return;
  ship.x += dx;
  if (fire) shots.set(`${seat}:${++ship.fired}`, { by: seat, x: ship.x + 0.34, life: 6 });
}

function glide({ shots }: Range): void {
  for (const [key, shot] of shots) {
    shot.x += 7.71;
    if (--shot.life === 0) shots.delete(key);
  }
}

// The shots glide with each input and not with the ticks, so that the outcome does not depend on when inputs arrive.
const RANGE_SCRIPT = `
import { t } from "rookery";
const x = t.fixed(1 / 16).smooth();
const State = t.struct({ ships: t.bySeat(t.struct({ x, fired: t.int() })), shots: t.map(t.struct({ by: t.int(), x, life: t.int() })) });
${act}
${glide}
export default class {
  static manifest = { name: "range", tickHz: 20 };
  static schema = State;
  state = State.create();
  join(ctx, { seat }) { this.state.ships.set(seat, { x: 0.03, fired: 0 }); }
  message(ctx, seat, input) { State.stepRows(this.state, act, input, seat); State.stepRows(this.state, glide); }
  tick() {}
}`;

const eventually = waiter({ withinMs: 40_000, everyMs: 10 });

describe("synced state on real nodes", { skip: BINARY ? false : "ROOKERY_BIN does not name a binary" }, () => {
  const { folder, remove } = temporaryFolder();
  const games: Rookery[] = [];
  const nodes: Node[] = [];
  before(async () => {
    const first = await startNode(folder, "one", undefined, DIRECT);
    nodes.push(first);
    nodes.push(await startNode(folder, "two", first, DIRECT));
    await Promise.all([first.knows(nodes[1] as Node), nodes[1]?.knows(first)]);
    writeFileSync(join(folder, "match.js"), SCRIPT);
    publish(first, join(folder, "match.js"));
    writeFileSync(join(folder, "range.js"), RANGE_SCRIPT);
    publish(first, join(folder, "range.js"));
  });
  after(() => {
    for (const game of games) game.close();
    for (const node of nodes) node.kill();
    remove();
  });

  async function guest(node: Node | undefined, encoding: Encoding, loads: "first" | "late" = "first") {
    const globals = { fetch, WebSocket };
    const state = loads === "first" ? loadState(globals) : undefined;
    const game = new (load(globals).Rookery)(node?.url ?? "", { encoding });
    games.push(game);
    await game.guest();
    const errors: string[] = [];
    game.on("error", ({ code }) => errors.push(code));
    await game.ping();
    return { game, errors, sync: (state ?? loadState(globals)).sync };
  }

  /** Drives the player's own car for `steps` predicted steps. */
  async function race(world: World<Race>, seat: number, steps: number, halfway = () => {}) {
    const me = world.predict("cars", seat, drive, { hz: 60 });
    const goal = (me.row?.steps ?? 0) + steps;
    let made = 0;
    const controls = () => {
      if (made === steps) return undefined;
      if (++made === steps / 2) halfway();
      return { turn: Math.sin(made) };
    };
    await eventually("every input has its effect", () => {
      me.advance(performance.now(), controls);
      world.at();
      return world.state.cars.get(seat)?.steps === goal;
    });
    assert.deepEqual([me.row, me.mispredictions], [world.state.cars.get(seat), 0]);
    assert.ok(me.predictions > 0);
  }

  test("each player has their own view and predicts exactly, also one who loads /state late", async () => {
    const [ana, ben] = [await guest(nodes[0], "json"), await guest(nodes[1], "msgpack", "late")];
    const mine = await ana.game.join(await ana.game.create("race"));
    const theirs = await ben.game.join(mine.id);
    const [world, other] = await Promise.all([ana.sync<Race>(mine), ben.sync<Race>(theirs)]);
    assert.deepEqual([other.state.cars.get(theirs.seat)?.hand, other.state.cars.get(mine.seat)?.hand], [[theirs.seat, 42], []]);
    await Promise.all([race(world, mine.seat, 40), race(other, theirs.seat, 40)]);
    const again = await ana.sync<Race>(await ana.game.join(mine.id));
    await eventually("a second join sees the same", () => isDeepStrictEqual(again.state, world.state));
    await theirs.leave();
    await eventually("Ben's car is gone", () => world.state.cars.size === 1 && again.state.cars.size === 1);
    assert.deepEqual([ana.errors, ben.errors], [[], []]);
  });

  test("a player moves to the node that runs the match, and predicts exactly all the while", async () => {
    const id = await (await guest(nodes[0], "json")).game.create("race");
    const owner = await nodes[0]?.ownerOf(id);
    const other = nodes.find((node) => node.name !== owner);
    const { game, sync, errors } = await guest(other, "msgpack");
    const match = await game.join(id);
    const world = await sync<Race>(match);
    const heard: string[] = [];
    game.on("link", (state) => heard.push(`${state} on ${game.node}`));
    match.on("reset", () => heard.push("reset"));
    const me = world.predict("cars", match.seat, drive, { hz: 60 });
    let [made, left] = [0, 20];
    const controls = () => (game.node === owner && left-- <= 0 ? undefined : { turn: Math.sin(++made) });
    await eventually("the player has moved, and every input has its effect once", () => {
      me.advance(performance.now(), controls);
      return left < 0 && world.state.cars.get(match.seat)?.steps === made;
    });
    assert.deepEqual([me.row, me.mispredictions], [world.state.cars.get(match.seat), 0]);
    assert.deepEqual([heard, errors], [[`online on ${owner}`], []]);
  });

  test("shots are predicted exactly, and each has one sprite from its input until it is gone", async () => {
    const { game, sync, errors } = await guest(nodes[0], "json");
    const match = await game.join(await game.create("range"));
    const world = await sync<Range>(match);
    await eventually("the ship is there", () => world.state.ships.has(match.seat));
    const me = world.predictRows(["ships", "shots.by"], act, { tick: glide, hz: 60 });
    const [sprites, added] = [new Set<unknown>(), [] as string[]];
    world.onShown("shots", { add: (shot, key) => sprites.add(shot) && added.push(key), remove: (shot) => sprites.delete(shot) });
    let made = 0;
    let doneAt: number | undefined;
    await eventually("the server has applied every input, and its last frame is shown", () => {
      // One step at most, so that every shot is drawn however slow the machine is.
      const last = Math.min(made + 1, 60);
      me.advance(performance.now(), () => (made < last ? { dx: Math.sin(++made), fire: made % 5 === 0 && made <= 50 } : undefined));
      const { shots } = world.at();
      assert.ok(sprites.size === shots.size && [...shots.values()].every((shot) => sprites.has(shot)));
      assert.equal(added.length, Math.min(Math.floor(made / 5), 10));
      if (made === 60 && isDeepStrictEqual({ ...me.state }, world.state)) doneAt ??= world.time;
      return doneAt !== undefined && (world.shownTime as number) >= doneAt;
    });
    assert.deepEqual([sprites.size, me.mispredictions, errors], [0, 0, []]);
    assert.ok(me.predictions > 0);
  });

  // The last one: it kills a node.
  test("a player whose node also runs the match goes on elsewhere when it is killed, with the same objects", async () => {
    const maker = await guest(nodes[0], "json");
    const id = await maker.game.create("race");
    const name = await nodes[0]?.ownerOf(id);
    const owner = nodes.find((node) => node.name === name) ?? assert.fail();
    await eventually("the match has a backup", async () => (await owner.ask("GET", `matches/${id}`)).backup);
    const { game, sync, errors } = await guest(owner, "json");
    const match = await game.join(id);
    const world = await sync<Race>(match);
    const car = world.state.cars.get(match.seat);
    await race(world, match.seat, 60, () => owner.kill());
    assert.equal(world.state.cars.get(match.seat), car);
    assert.notEqual(game.node, owner.name);
    assert.deepEqual(errors, []);
  });
});
