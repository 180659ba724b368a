// Tests when a match syncs its state, how invalid values are handled, and how synced state is saved. `sight.test.ts` tests who sees what.

import { type Context, type Infer, Refusal, type Schema, t } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

/** Starts a test match. The returned `run` executes a callback as the handler of the match's next input. */
function playing<V, S>(schema: Schema<V, S>, tickHz = 0) {
  let next: (ctx: Context) => unknown;
  class Game {
    static manifest = { name: "game", tickHz };
    static schema = schema;
    state = schema.create();
    message(ctx: Context): unknown {
      return next(ctx);
    }
  }
  const host = new MockHost<Game, S>(Game);
  const seat = host.join("Rook");
  const run = (code: (state: V, ctx: Context) => unknown, seenAtMs?: number): S => {
    next = (ctx) => code(host.game.state, ctx);
    host.message(seat, null, { seenAtMs });
    return host.view(seat);
  };
  return { host, run, view: () => host.view(seat), told: () => host.node.lines.splice(0) };
}

const Counter = t.struct({ n: t.int() });

test("a ticking match syncs after a tick, when it asks, and at its end", () => {
  const { host, run, view } = playing(Counter, 20);
  assertEqual(run((state) => state.n++).n, 0);
  host.advance(50);
  assertEqual(view().n, 1);
  assertEqual(run((state, ctx) => [ctx.sync(), state.n++]).n, 2);
  assertEqual(run((state) => state.n++).n, 2);
  host.end();
  assertEqual(view().n, 3);
});

test("any other match syncs after each call, with what its promises and timeouts did", () => {
  class Game {
    static manifest = { name: "game" };
    static schema = Counter;
    state = Counter.create({ n: 1 });
    join(): void {
      if (this.state.n++ > 1) throw new Refusal("no");
    }
    async message(): Promise<void> {
      await 0;
      this.state = { n: 10 };
      setTimeout(() => this.state.n++, 5);
    }
  }
  const host = new MockHost(Game);
  const seat = host.join("Rook");
  assertThrows(() => host.join("Crow"), "no");
  assertEqual(host.view(seat).n, 3);
  host.message(seat, null);
  assertEqual(host.view(seat).n, 10);
  host.advance(5);
  assertEqual(host.view(seat).n, 11);
});

test("every kind of value and of nesting reaches a client", () => {
  const State = t.struct({
    texts: t.map(t.text()),
    blob: t.bytes(),
    phase: t.enum("0", "lobby", "race"),
    maybe: t.list(t.optional(t.double())),
    winner: t.optional(t.struct({ name: t.text(), laps: t.list(t.int()) })),
    grid: t.list(t.list(t.bool())),
    rooms: t.map(t.int(), t.struct({ inner: t.struct({ doors: t.bySeat(t.float()) }) })),
  });
  const { run, view, told } = playing(State);
  assertEqual(view(), State.create());
  const long = "é".repeat(600);
  const full: Infer<typeof State> = {
    texts: new Map([
      ["__proto__", "plain"],
      ["ü😀", `${long}😀${long}`],
      ["", long.slice(1)],
    ]),
    blob: Uint8Array.of(1, 2, 3, 4).subarray(1),
    phase: ["ra", "ce"].join("") as "race",
    maybe: [undefined, Math.PI],
    winner: { name: "Rook", laps: [-1] },
    grid: [[true, false], [], Object.freeze([true]) as boolean[]],
    rooms: new Map([[-5, { inner: { doors: new Map([[3, 0.5]]) } }]]),
  };
  assertEqual(
    run((state) => Object.assign(state, full)),
    full,
  );
  assertEqual(run((state) => state.texts.set("cut", "😀".slice(1))).texts.get("cut"), "\ufffd");
  assertEqual(run((state) => Object.assign(state, { winner: null })).winner, undefined);
  assertEqual(told(), []);
});

test("rows may be of any class and shape", () => {
  class Dot {
    extra = 1;
    y = 2;
    x = 1;
  }
  const { run, told } = playing(t.struct({ dots: t.list(t.struct({ x: t.int(), y: t.int() })) }));
  const shrunk = { gone: 0, x: 5, y: 6 };
  const dots = [new Dot(), { x: 3, y: 4 }, shrunk, Object.assign(Object.create({ x: 7 }), { y: 8 })];
  const numbers = (): number[] => run((state) => Object.assign(state, { dots })).dots.flatMap(({ x, y }) => [x, y]);
  assertEqual(numbers(), [1, 2, 3, 4, 5, 6, 7, 8]);
  Reflect.deleteProperty(shrunk, "x");
  shrunk.x = 9;
  assertEqual(numbers(), [1, 2, 3, 4, 9, 6, 7, 8]);
  assertEqual(told(), []);
});

test("a wrong value is sent as the default, and its path is told once", () => {
  const Car = t.struct({
    x: t.fixed(1 / 16),
    kind: t.enum("kart", "truck"),
    look: t.struct({ a: t.int(), b: t.int() }),
    hand: t.list(t.int()),
  });
  const State = t.struct({ cars: t.bySeat(Car), names: t.map(t.text()) });
  type Spoil = (car: Record<string, unknown>, state: Record<string, Map<unknown, unknown>>) => unknown;
  const fine = Car.create();
  const cases: [Spoil, string, unknown][] = [
    [(car) => Object.assign(car, { x: "1" }), 'state.cars[7].x is "1", not a finite number: clients get the default', fine],
    [(car) => Object.assign(car, { kind: "bus" }), 'state.cars[7].kind is "bus", not one of "kart", "truck"', fine],
    [(car) => Object.assign(car, { look: null }), "state.cars[7].look is null, not an object", fine],
    [(car) => Object.assign(car, { look: new Proxy({}, { get: () => assert(false) }) }), "state.cars[7].look is a Proxy", fine],
    [(car) => Object.assign(car, { hand: [1, 2n] }), "state.cars[7].hand[1] is 2n", { ...fine, hand: [1, 0] }],
    [(car) => Object.assign(car, { hand: new Array(1) }), "state.cars[7].hand[0] is undefined", { ...fine, hand: [0] }],
    [(car) => Object.assign(car, { hand: new Set([1]) }), "state.cars[7].hand is a Set, not an array", fine],
    [(car) => Object.defineProperty(car, "x", { get: () => assert(false) }), "state.cars[7].x has a getter", fine],
    [(car, state) => state.cars.set("8", car), 'state.cars has the key "8", not a seat', fine],
    [(_, state) => state.cars.set(7, 5), "state.cars[7] is 5, not an object", fine],
    [(_, state) => state.names.set("k".repeat(257), ""), "not a text of up to 256 bytes", fine],
    [(_, state) => state.names.set(1, ""), "state.names has the key 1, which clients get as a text", fine],
    [(_, state) => state.names.set("a", "n".repeat(2 ** 20)), 'state.names["a"] is too large: clients get an empty one', fine],
    [(car, state) => Object.assign(state, { cars: { 7: car } }), "state.cars is an object, not a Map", undefined],
  ];
  for (const [spoil, words, seen] of cases) {
    const { run, told } = playing(State);
    const { cars } = run((state) => spoil(state.cars.set(7, Car.create()).get(7) as never, state as never));
    assertEqual<unknown>([...cars], seen ? [[7, seen]] : []);
    run(() => {});
    const lines = told();
    assert(lines.length === 1 && lines[0].includes(words), `expected one line with ${words}, got ${lines}`);
  }
});

test("a match without the field state is told so", () => {
  const host = new MockHost(
    class {
      static manifest = { name: "game" };
      static schema = Counter;
      status = Counter.create({ n: 1 });
    },
  );
  assertEqual(host.view(host.join("Rook")), { n: 0 });
  assertEqual(host.node.lines.at(-1), "a match with `static schema = State` needs the field `state = State.create()`");
});

test("a match that refuses to begin before it has made its state gets no warning", () => {
  class Game {
    static manifest = { name: "game" };
    static schema = t.struct({ n: t.int() });
    load(): void {
      throw new Refusal("not this one");
    }
    save(): null {
      return null;
    }
  }
  const host = playing(Game.schema).host;
  assertThrows(() => host.upgrade(Game), "not this one");
  assertEqual(host.node.lines, []);
});

test("beyond the limits the largest table is cut, and the others stay whole", () => {
  const { host, run, told } = playing(t.struct({ many: t.list(t.int()), wide: t.list(t.text()), few: t.list(t.int()) }));
  const seen = run((state) => Object.assign(state, { wide: new Array(2_000).fill("w".repeat(1_000)), few: [1, 2, 3] }));
  assertEqual([seen.wide.length, seen.few], [1_040, [1, 2, 3]]);
  assertEqual(told(), [
    "state.wide is too large: clients get the first 1040 rows, since all tables together have 65,536 rows and 1 MiB at most",
  ]);
  Object.assign(host.game.state, { wide: [], many: new Array(70_000).fill(0) });
  host.resync(1);
  assert(told()[0].startsWith("state.many has too many rows: clients get the first 65532,"));
});

test("a manual table is read after the start, a touch, a load and in a new state", () => {
  const State = t.struct({
    level: t.struct({ walls: t.list(t.int()).manual() }),
    cars: t.bySeat(t.struct({ trail: t.list(t.int()).manual() })),
  });
  const { host, run, view } = playing(State);
  assertEqual(run((state) => state.level.walls.push(1)).level.walls, []);
  assertEqual(run((_, ctx) => ctx.touch("level.walls")).level.walls, [1]);
  assertEqual(run((state) => state.level.walls.push(2)).level.walls, [1]);
  host.upgrade();
  assertEqual(view().level.walls, [1, 2]);
  host.game.state = State.create({ cars: new Map([[1, { trail: [5] }]]) });
  assertEqual(run(() => {}).level.walls, []);
  assertEqual(run((state) => state.cars.get(1)?.trail.push(6)).cars.get(1)?.trail, [5]);
  assertEqual(run((_, ctx) => ctx.touch("cars.trail")).cars.get(1)?.trail, [5, 6]);
  assertThrows(() => run((_, ctx) => ctx.touch("wall")), "(level.walls, cars.trail), not wall");
});

test("asSeen has a row as the sender saw it", () => {
  const Car = t.struct({ hp: t.int(), at: t.struct({ x: t.fixed(1).smooth({ jump: 50 }) }), angle: t.angle(2).smooth() });
  const { host, run } = playing(t.struct({ cars: t.map(Car).history(200), plain: t.map(Car) }), 20);
  const car = Car.create();
  const seenAt = (atMs: number): unknown => {
    let seen: Infer<typeof Car> | undefined;
    run((_, ctx) => {
      seen = ctx.asSeen("cars", "a");
    }, atMs);
    return seen && [seen.at.x, seen.angle, seen.hp];
  };
  host.game.state.cars.set("a", car);
  for (const x of [0, 10, 100]) {
    Object.assign(car, { hp: x, at: { x }, angle: x ? 1.5 * Math.PI : 0 });
    host.advance(50);
  }
  assertEqual([25, 75, 125, 999].map(seenAt), [undefined, [5, 1.75 * Math.PI, 100], [10, 1.5 * Math.PI, 100], [100, 1.5 * Math.PI, 100]]);
  assertEqual(car.at.x, 100);
  host.advance(150);
  assertEqual(seenAt(0), [10, 1.5 * Math.PI, 100]);
  assertThrows(() => run((_, ctx) => ctx.asSeen("plain", "a")), "a map with history() (cars), not plain");
});

test("asSeen blends a row between its own changes, whatever syncs come between ticks", () => {
  const Dot = t.struct({ x: t.fixed(1).smooth(), hp: t.int() });
  const { host, run } = playing(t.struct({ dots: t.map(Dot).history(500) }), 20);
  const [car, hit] = [Dot.create(), Dot.create()];
  host.game.state.dots.set("car", car).set("hit", hit);
  host.advance(75);
  run(({ dots }, ctx) => [dots.set("shot", Dot.create()), hit.hp++, ctx.sync()]);
  car.x = hit.x = 50;
  host.advance(25);
  const seen: unknown[] = [];
  for (const atMs of [60, 80]) run((_, ctx) => seen.push(...["car", "hit"].map((key) => Math.round(ctx.asSeen("dots", key).x))), atMs);
  assertEqual(seen, [10, 0, 30, 10]);
});

test("a row that is deleted and set again has no past, and one that is replaced by a copy keeps it", () => {
  const Ball = t.struct({ x: t.fixed(1).smooth(), marks: t.list(t.int()).manual() });
  const State = t.struct({ balls: t.map(Ball).history(500) });
  type Act = (state: Infer<typeof State>, ball: Infer<typeof Ball>, sync: () => void) => unknown;
  const cases: [Act, isNew: boolean][] = [
    [({ balls }, ball) => [balls.delete("ball"), balls.set("ball", ball)], true],
    [({ balls }, ball, sync) => [balls.delete("ball"), sync(), balls.set("ball", ball)], true],
    [({ balls }, ball) => [balls.clear(), balls.set("ball", ball)], true],
    [({ balls }, ball) => [balls.delete("other"), balls.set("ball", ball)], false],
    [(state, ball) => Object.assign(state, { balls: new Map(state.balls).set("ball", ball) }), false],
  ];
  for (const [act, isNew] of cases) {
    const { host, run } = playing(State, 20);
    const seenAt = (atMs: number) => {
      let x: unknown;
      run((_, ctx) => {
        x = ctx.asSeen("balls", "ball")?.x;
      }, atMs);
      return x;
    };
    host.game.state.balls.set("ball", Ball.create({ x: 500 })).set("other", Ball.create());
    host.advance(50);
    act(host.game.state, Ball.create({ x: -500 }), () => run((_, ctx) => ctx.sync()));
    assertEqual(seenAt(50), isNew ? undefined : 500);
    host.advance(100);
    assertEqual([seenAt(75), seenAt(100), seenAt(125)], [isNew ? undefined : 0, -500, -500]);
  }
});

test("the manual tables in a row that is deleted and set again are read without a touch", () => {
  const Room = t.struct({ walls: t.list(t.int()).manual() });
  const { run } = playing(t.struct({ floors: t.map(t.int(), t.map(Room)) }));
  run(({ floors }, ctx) => [floors.set(1, new Map([["hall", { walls: [1] }]])), ctx.touch("floors.walls")]);
  const { floors } = run(({ floors }) => [floors.get(1)?.clear(), floors.get(1)?.set("hall", { walls: [2] })]);
  assertEqual(floors.get(1)?.get("hall"), { walls: [2] });
});

test("a match without a schema is told that it needs one", () => {
  const logic = class {
    static manifest = { name: "game" };
    start = (ctx: Context) => ctx.sync();
  };
  assertThrows(() => new MockHost(logic), "need `static schema");
});

test("an upgrade keeps exact values and what the schema does not name, and adds the defaults of a new schema", () => {
  class Old {
    static manifest = { name: "game" };
    static schema = t.struct({ cars: t.bySeat(t.struct({ x: t.fixed(1) })) });
    state = { cars: new Map([[1, { x: 0.1, speed: -0, seen: new Set([2]) }]]) };
    first = this.state.cars.get(1);
  }
  const Car = t.struct({
    x: t.fixed(1),
    fuel: t.int(),
    look: t.struct({ hats: t.list(t.text()) }),
    wait: t.local(3),
    pet: t.optional(t.text()),
  });
  const State = t.struct({ cars: t.bySeat(Car), round: t.int(), coins: t.map(t.int()) });
  class New {
    static manifest = Old.manifest;
    static schema = State;
    state = State.create({ round: 1 });
  }
  const host = new MockHost(Old);
  const seat = host.join("Rook");
  host.upgrade(New);
  const car = { x: 0.1, speed: -0, seen: new Set([2]), fuel: 0, look: { hats: [] }, wait: 3 };
  assertEqual<unknown>(host.game.state, { cars: new Map([[1, car]]), round: 1, coins: new Map() });
  assert(host.game.first === host.game.state.cars.get(1) && Object.is(host.game.first?.speed, -0));
  assertEqual<unknown>(host.view(seat), { cars: new Map([[1, { x: 0, fuel: 0, look: { hats: [] } }]]), round: 1, coins: new Map() });
  assertEqual(host.node.lines, []);
});

test("the state that a match's own load makes gets defaults too", () => {
  class Own {
    static manifest = { name: "game" };
    static schema = t.struct({ n: t.int(), more: t.list(t.int()) });
    state: unknown = Own.schema.create();
    save = () => ({ n: 4 });
    load(_: Context, __: unknown, saved: { state: unknown }): void {
      this.state = saved.state;
    }
  }
  const host = new MockHost(Own);
  host.upgrade();
  assertEqual(host.game.state, { n: 4, more: [] });
});

test("a tree that an earlier version saved is loaded, and a part of one is refused", () => {
  const saved = Uint8Array.fromBase64(
    "CwENAAEHBXN0YXRlDQECBwRyb3dzBwNhbGwMAgQODQIFBwF4BwF5BwJocAcEbmFtZQcDdGFnBpqZmZmZmbk/BQAAwD8EBQcDUvZr" +
      "CAI92ADeBwFiDQIGmpmZmZmZuT8FAADAPwQFBwNS9msIAj3YAN4LBgkGAAEDAgo=",
  );
  const loaded = (bytes: Uint8Array): unknown => {
    class Earlier {
      static manifest = { name: "game", codec: "binary" as const };
      save = () => `{"rookery.fields":1,"timeouts":0,"fields":["tree","${bytes.toBase64()}",[["set",[1]]]]}`;
    }
    class Later {
      static manifest = Earlier.manifest;
      state: unknown;
    }
    const host = new MockHost(Earlier);
    host.upgrade(Later);
    return Reflect.get(host.game, "state");
  };
  const row = { x: 0.1, y: 1.5, hp: -3, name: "Rök", tag: "😀" };
  const rows = new Map<unknown, unknown>().set(7, row).set("b", row);
  assertEqual(loaded(saved), { rows, all: [row, undefined, null, true, false, new Set([1])] });
  for (let length = 0; length < saved.length; length++) assertThrows(() => loaded(saved.slice(0, length)), "the saved state is damaged");
});
