// The SDK on its own mock host: `rookery test wasm-sdk/typescript/test`, and among the tests of the crate rookery-tools.

import { type Context, type Match, type Player, Refusal, type Saved, type Setup } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";
import "./second-sdk.ts";
import { pack, unpack } from "../sdk/state.ts";

class Car {
  constructor(public speed: number) {}
}

class Game implements Match {
  static manifest = { name: "game", maxPlayers: 2, maxSpectators: 1 };
  static classes = { Car };
  value: unknown;
  ctx!: Context;

  start(ctx: Context) {
    this.ctx = ctx;
  }

  async join(_ctx: Context, { name }: Player) {
    await null;
    if (name === "late") throw new Refusal("not you");
  }
}

function upgraded<V>(value: V): V {
  const host = new MockHost(Game);
  host.game.value = value;
  host.upgrade();
  return host.game.value as V;
}

const KINDS = [[undefined, NaN, -Infinity, 2n ** 70n], new Map([[1, new Set(["a"])]]), new Date(5), Int16Array.of(1, -2), new Car(3)];

test("assertions tell things apart", () => {
  const values = [...KINDS, ...[[], {}, [undefined], { a: null }, 0, "0", null, new Map(), new Date(6), Int16Array.of(1, 2)]];
  for (const one of values) for (const other of values) if (one !== other) assertThrows(() => assertEqual(one, other), "expected");
  assertThrows(() => assertThrows(() => {}, ""), "got none");
});

test("fields come back with their kinds, and what was one object is one again", () => {
  assertEqual(upgraded(KINDS), KINDS);
  assert(upgraded(new Car(1)) instanceof Car && Object.is(upgraded(-0), -0));
  const ring: Record<string, unknown> = { b: [], 1: {} };
  Object.assign(ring, { ring, again: ring.b });
  const back = upgraded(ring);
  assert(back !== ring && back.ring === back && back.again === back.b);
});

test("what a player has written stays data", () => {
  const text = '{"__proto__":{"a":1},"b":["same",0],"constructor":1,"toJSON":2}';
  assertEqual(JSON.stringify(upgraded(JSON.parse(text))), text);
});

test("format 1 of saved fields is written and read", () => {
  const text =
    '["array",[["array",[["undefined"],["number","NaN"],["number","-Infinity"],["bigint","1180591620717411303424"]]],' +
    '["map",[[1,["set",["a"]]]]],["date","5"],["view","AQD+/w==","Int16Array"],["class",{"speed":3},"Car"],["same",2],["bare",{}]]]';
  const value = [...KINDS, KINDS[1], Object.create(null)];
  assertEqual(JSON.stringify(pack(value, { Car })), text);
  assertEqual(unpack(JSON.parse(text), { Car }), value);
});

test("what cannot be saved is named", () => {
  assertThrows(() => upgraded({ on: [() => {}] }), "cannot save this.value.on[0], which holds a function");
  assertThrows(() => upgraded(new (class Boat {})()), "`static classes = { Boat }`");
  assertThrows(() => upgraded(new WeakMap()), "a WeakMap");
});

test("a version may begin to save by itself, but not stop", () => {
  class Own extends Game {
    save = undefined as (() => unknown) | undefined;
    load(_ctx: Context, _setup: Setup, { by, state }: Saved) {
      this.value ??= [by, state];
      this.save = () => "own";
    }
  }
  const host = new MockHost(Game);
  host.game.value = 1;
  host.upgrade(Own);
  assertEqual(host.game.value, 1);
  host.upgrade(Own);
  assertEqual(host.game.value, ["0.1.0", "own"]);
  assertThrows(() => host.upgrade(Game), "needs `load`");
});

test("seats and audiences", () => {
  const host = new MockHost(Game);
  assertThrows(() => host.join("late"), "not you");
  const [one, two, watcher] = [host.join("one"), host.join("two"), host.join("watcher", { role: "spectator" })];
  assertThrows(() => host.join("three"), "full");
  host.upgrade();
  const audiences = ["everyone", "players", "spectators", one, [two, watcher, two], { except: two }] as const;
  for (const [number, to] of audiences.entries()) host.game.ctx.send(to, number);
  assertEqual([one, two, watcher].map((seat) => host.heard(seat).join("")).join(" "), "0135 014 0245");
});

test("timeouts run at their time, and one that a new version drops is told of", () => {
  const host = new MockHost(Game, { unixMs: 1000 });
  const calls: unknown[] = [];
  const interval = setInterval(() => calls.push(Date.now()) > 2 && clearInterval(interval), 20);
  setTimeout((word: string) => calls.push(word), 30, "once");
  clearTimeout(setTimeout(() => calls.push("cleared")));
  setTimeout(() => calls.push("dropped"), 150);
  host.advance(100);
  host.upgrade();
  setTimeout(() => calls.push("new"), 90);
  host.advance(100);
  assertEqual(calls, [1020, "once", 1040, "new"]);
  assert(host.node.lines[0].includes("is dropped"));
});

test("the console shows values", () => {
  const host = new MockHost(Game);
  const ring: unknown[] = [];
  console.log("text", { a: "b" }, ring.push(ring) && ring, ...KINDS.slice(1, 2), new Car(3));
  assertEqual(host.node.lines, ['text {a: "b"} [[circular]] Map {1 => Set ["a"]} Car {speed: 3}']);
});
