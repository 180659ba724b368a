// Tests `static inputs`: which inputs reach `message`, and what is logged about the rejected ones.

import { type Schema, t } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

const SEEDS = 1_500;

const Inputs = t.tagged({
  steer: t.struct({ turn: t.float().min(-1).max(1), gas: t.bool(), aim: t.angle(8), x: t.fixed(1 / 16) }),
  play: t.struct({ card: t.int(), colour: t.optional(t.enum("red", "blue")), times: t.int().min(1).default(1) }),
  say: t.struct({ text: t.text().min(1).max(20), note: t.text().default("") }),
  build: t.struct({ path: t.list(t.struct({ x: t.int(), y: t.int().default(7) })).max(3) }),
  pass: t.struct({}),
});

function playing(inputs: unknown) {
  class Game {
    static manifest = { name: "game" };
    static inputs = inputs;
    got: unknown[] = [];
    message(_: unknown, _seat: number, input: unknown): void {
      this.got.push(input);
    }
  }
  const host = new MockHost(Game);
  const seat = host.join("Rook");
  /** Sends an input, and returns what the match's `message` received. */
  const send = (input: unknown): unknown[] => {
    host.message(seat, input);
    return host.game.got.splice(0);
  };
  return { host, send };
}

/** Wraps JSON text so that it is sent verbatim. */
const raw = (json: string): unknown => Reflect.get(JSON, "rawJSON")(json);

test("an input that fits arrives unrounded, with defaults, and without unknown fields", () => {
  const { host, send } = playing(Inputs);
  const steer = { type: "steer", turn: 0.1, gas: true, aim: -7.001, x: 0.01 };
  assertEqual(send({ ...steer, boost: 9 }), [steer]);
  assertEqual(send({ type: "play", card: -3, colour: null }), [{ type: "play", card: -3, times: 1 }]);
  assertEqual(send({ type: "build", path: [{ x: 1, z: 2 }] }), [{ type: "build", path: [{ x: 1, y: 7 }] }]);
  const [pass] = send(JSON.parse('{"type": "pass", "__proto__": {"admin": true}, "constructor": 1}'));
  assertEqual([Reflect.ownKeys(pass as object), Object.getPrototypeOf(pass) === Object.prototype], [["type"], true]);
  assertEqual([host.misfits, host.node.lines], [[], []]);
});

test("a number that misses a bound only by rounding arrives as that bound", () => {
  const cases: [type: Schema<number>, sent: number, got?: number][] = [
    [t.float().min(-1).max(1), 1.0000000000000002, 1],
    [t.float().min(-1).max(1), -1.0000001192092896, -1],
    [t.double().min(0), 0.3 - 0.1 - 0.2, 0],
    [t.double().max(Math.PI), Math.fround(Math.PI), Math.PI],
    [t.float().max(1), 1.000001],
    [t.int().max(100_000_000), 100_000_001],
  ];
  for (const [x, sent, got] of cases) {
    const { send } = playing(t.tagged({ go: t.struct({ x }) }));
    assertEqual(send({ type: "go", x: sent }), got === undefined ? [] : [{ type: "go", x: got }]);
  }
});

test("a misfit is dropped, and the mock says why", () => {
  const { host, send } = playing(Inputs);
  const tags = '"steer", "play", "say", "build", "pass"';
  const whole = "a whole number from -2147483648 to 2147483647";
  const steer = { type: "steer", turn: 0, gas: true, aim: 0, x: 0 };
  const cases: [unknown, string][] = [
    [null, "input is null, not an object with a type"],
    [undefined, "input is missing, not an object with a type"],
    [["pass"], "input is an array of 1, not an object with a type"],
    [{}, `input.type is missing, not one of ${tags}`],
    [{ type: "__proto__" }, `input.type is "__proto__", not one of ${tags}`],
    [{ type: "constructor" }, `input.type is "constructor", not one of ${tags}`],
    [{ type: ["pass"] }, `input.type is an array of 1, not one of ${tags}`],
    [{ type: "play" }, `input(play).card is missing, not ${whole}`],
    [{ type: "play", card: 1.5 }, `input(play).card is 1.5, not ${whole}`],
    [{ type: "play", card: 2 ** 31 }, `input(play).card is 2147483648, not ${whole}`],
    [{ type: "play", card: "1" }, `input(play).card is "1", not ${whole}`],
    [{ type: "play", card: 1, times: Number.NaN }, "input(play).times is null, not a whole number from 1 to 2147483647"],
    [{ type: "play", card: 1, colour: "Red" }, 'input(play).colour is "Red", not one of "red", "blue"'],
    [{ ...steer, turn: 1.0001 }, "input(steer).turn is 1.0001, not a number from -1 to 1"],
    [{ ...steer, gas: 1 }, "input(steer).gas is 1, not true or false"],
    [{ ...steer, aim: raw("1e999") }, "input(steer).aim is Infinity, not a finite number"],
    [{ ...steer, x: 1e9 }, "input(steer).x is 1000000000, not a number from -134217728 to 134217727.9375"],
    [{ type: "say", text: "" }, 'input(say).text is "", not a text of 1 to 20 characters'],
    [
      { type: "say", text: "a", note: "b".repeat(4_097) },
      `input(say).note is "${"b".repeat(40)}"… (4097 characters), not a text of up to 4096 characters`,
    ],
    [{ type: "build", path: Array(4).fill({ x: 1 }) }, "input(build).path is an array of 4, not an array of up to 3 items"],
    [{ type: "build", path: [{ x: 1 }, null] }, "input(build).path[] is null, not an object"],
  ];
  for (const [input, reason] of cases) assertEqual([send(input), host.misfits.splice(0)], [[], [reason]]);
  assertEqual(host.node.lines[0], `an input of seat 1 is dropped: ${cases[0][1]}. This is logged once for each field`);
  assertEqual(host.node.lines.length, 13);
});

test("a player's text stays text in the log", () => {
  const { host, send } = playing(Inputs);
  send({ type: "\n\u001b[2J\u009b\u202e\u2028\ud800ö" });
  assert(host.node.lines[0].includes(String.raw`is "\n\u001b[2J\u{9b}\u{202e}\u{2028}\ud800ö", not`), host.node.lines[0]);
});

test("sets and bytes come as arrays, maps as objects, and a field may have the name of an inherited one", () => {
  const all = t.struct({
    tags: t.set(t.enum("a", "b")).default(new Set(["a"])),
    blob: t.optional(t.bytes().max(2)),
    votes: t.bySeat(t.int()).default(new Map()),
    names: t.map(t.int()).default(new Map()),
    constructor: t.optional(t.int()),
    order: t.optional(t.tagged({ go: t.struct({ to: t.int() }) })),
  });
  const { host, send } = playing(t.tagged({ all }));
  const blank = { type: "all", tags: new Set(["a"]), votes: new Map(), names: new Map(), constructor: undefined };
  const [[one], [other]] = [send({ type: "all" }), send({ type: "all" })] as (typeof blank)[][];
  assertEqual(one, blank);
  assert(one.tags !== other.tags);
  const order = { type: "go", to: 1 };
  assertEqual(send({ type: "all", tags: ["b", "b"], blob: [0, 255], votes: { 2: 5 }, names: JSON.parse('{"__proto__": 1}'), order }), [
    { ...blank, tags: new Set(["b"]), blob: Uint8Array.of(0, 255), votes: new Map([[2, 5]]), names: new Map([["__proto__", 1]]), order },
  ]);
  const misfits = [{ tags: {} }, { tags: ["c"] }, { tags: Array(1_025).fill("a") }, { blob: [256] }, { blob: [1, 2, 3] }, { order: {} }];
  const votes = [[], { "-1": 1 }, { "01": 1 }, { "": 1 }, { 1: "" }].map((votes) => ({ votes }));
  for (const fields of [...misfits, ...votes, { names: { ["k".repeat(257)]: 1 } }]) assertEqual(send({ type: "all", ...fields }), []);
  assertEqual(host.misfits.length, 12);
});

test("whatever is sent, no call fails, `message` gets exactly what fits, and the log stays short", () => {
  const { host, send } = playing(Inputs);
  // biome-ignore lint/suspicious/noExplicitAny: any JSON.
  type Json = any;
  const isInt = (value: Json): boolean => Number.isInteger(value) && value >= -(2 ** 31) && value < 2 ** 31;
  const isIn = (value: Json, most: number): boolean => typeof value === "number" && Math.abs(value) <= most;
  const isText = (value: Json, least: number, most: number) => typeof value === "string" && value.length >= least && value.length <= most;
  const isPoint = (point: Json): boolean => isInt(point?.x) && (point.y === undefined || isInt(point.y));
  const fits = (input: Json): boolean =>
    input?.type === "pass" ||
    (input?.type === "steer" && isIn(input.turn, 1) && typeof input.gas === "boolean" && isIn(input.aim, 1e308) && isIn(input.x, 1e8)) ||
    (input?.type === "say" && isText(input.text, 1, 20) && (input.note === undefined || isText(input.note, 0, 4_096))) ||
    (input?.type === "build" && Array.isArray(input.path) && input.path.length <= 3 && input.path.every(isPoint)) ||
    (input?.type === "play" &&
      isInt(input.card) &&
      [undefined, null, "red", "blue"].includes(input.colour) &&
      (input.times === undefined || (isInt(input.times) && input.times >= 1)));
  const good = [
    { type: "steer", turn: 0.5, gas: true, aim: 3, x: 2 },
    { type: "play", card: 3, colour: "red", times: 2 },
    { type: "say", text: "hi", note: "" },
    { type: "build", path: [{ x: 1, y: 2 }, { x: 3 }] },
    { type: "pass" },
  ];
  const deep = JSON.parse(`${"[".repeat(100)}${"]".repeat(100)}`);
  const words = ["type", "__proto__", "constructor", "toString", "length", "pass", "play", "red", "", "x".repeat(5_000)];
  const odd = [undefined, null, Number.NaN, true, 0, -1, 1, 0.5, 2 ** 31, -1e300, {}, [], deep, Array(1_100).fill(0), ...words];
  let arrived = 0;
  for (let seed = 1; seed <= SEEDS; seed++) {
    let state = seed;
    const pick = <I>(items: readonly I[]): I => {
      state = Math.imul(state ^ (state >>> 15), 0x2c1b3c6d) + 0x9e3779b9;
      return items[(state >>> 12) % items.length];
    };
    const spoilt = (value: Json): Json => {
      if (typeof value !== "object" || value === null || pick([1, 0, 0, 0, 0, 0])) return pick([...odd, `name ${seed}`]);
      const key = pick([...Object.keys(value), ...Object.keys(value), pick(words)]);
      const inner = spoilt(Object.hasOwn(value, key) ? value[key] : 0);
      return Array.isArray(value) ? value.map((item, at) => (String(at) === key ? inner : item)) : { ...value, [key]: inner };
    };
    const input = spoilt(pick(good));
    const got = send(input);
    assert(got.length === Number(fits(JSON.parse(JSON.stringify(input) ?? "null"))) && got.every(fits), `seed ${seed}`);
    arrived += got.length;
  }
  assert(arrived > SEEDS / 10 && arrived < SEEDS / 2, `${arrived} arrived`);
  assertEqual(host.misfits.length, SEEDS - arrived);
  // The input, its type, and the thirteen places in the structs.
  assert(host.node.lines.length <= 15 && host.node.lines.every((line) => line.length < 300), host.node.lines.join("\n"));
});

test("`static inputs` that is no schema checks nothing", () => {
  for (const other of [undefined, null, 3, ["left", "right"], { play: 1 }, () => {}]) {
    assertEqual(playing(other).send(null), [null]);
  }
});

test("impossible inputs are refused with their reason", () => {
  const cases: [() => Schema, string][] = [
    [() => t.tagged({}), "t.tagged takes an object of structs"],
    [() => t.tagged({ play: t.int() as never }), "play of t.tagged needs a t.struct"],
    [() => t.tagged({ play: t.struct({ type: t.int() }) }), "cannot have a field `type`"],
    [() => t.tagged({ play: t.struct({ at: t.local(0) }) }), "input(play).at is a t.local"],
    [() => t.int().min(2).max(1), "min(2) is above max(1)"],
    [() => t.text().max(1.5), "max() takes a length, not 1.5"],
    [() => t.float().max(Number.NaN), "max() takes a number, not NaN"],
  ];
  for (const [make, words] of cases) assertThrows(() => playing(make()), words);
  class Binary {
    static manifest = { name: "game", codec: "binary" as const };
    static inputs = Inputs;
    state = {};
  }
  assertThrows(() => new MockHost(Binary), "cannot be used with the codec binary");
  assertThrows(() => JSON.stringify(t.struct({ last: Inputs })), "has a t.tagged, which is only for inputs");
});

test("only numbers with steps can be rounded()", () => {
  assertThrows(() => t.int().rounded(), "rounded() is for t.fixed, t.angle and t.float");
});
