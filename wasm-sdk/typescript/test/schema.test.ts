// Tests the schema builder `t`: the values that it creates, its rounding, its tables, and the schemas that it refuses.

import { type Infer, type Schema, type Seen, t } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

const Car = t.struct({
  name: t.text(),
  kind: t.enum("kart", "truck"),
  x: t.fixed(1 / 16).smooth(),
  y: t.fixed(0.00001).smooth({ jump: 100 }),
  look: t.struct({ team: t.optional(t.int()), isLit: t.bool() }),
  hand: t.list(t.int()).owner(),
  hits: t.local(() => new Set<number>()),
});

function started(schema: Schema): unknown {
  return new MockHost(
    class {
      static manifest = { name: "game" };
      static schema = schema;
      state = schema.create();
    },
  );
}

test("create fills in defaults, and no two rows share an object", () => {
  const [car, other] = [Car.create({ name: "Rook", x: undefined, look: { team: 2 } }), Car.create()];
  assertEqual(car, { name: "Rook", kind: "kart", x: 0, y: 0, look: { team: 2, isLit: false }, hand: [], hits: new Set() });
  assert(car.hand !== other.hand && car.hits !== other.hits && other.look !== Car.create().look);
  assertEqual(Reflect.get(Car.create({ secret: 7 } as object), "secret"), 7);
  assertEqual(Object.getPrototypeOf(Car.create(JSON.parse('{"__proto__": {"name": 1}}'))), Object.prototype);
});

test("step rounds a row to what its client gets", () => {
  const Row = t.struct({
    whole: t.int(),
    tenth: t.fixed(0.1),
    coarse: t.fixed(5),
    angle: t.angle(10),
    float: t.float(),
    double: t.double(),
    inner: t.struct({ all: t.list(t.fixed(1 / 4)), named: t.map(t.angle(3)), maybe: t.optional(t.fixed(1 / 2)) }),
  });
  const host = new MockHost(
    class {
      static manifest = { name: "game" };
      static schema = Row;
      state = Row.create();
    },
  );
  const seat = host.join("Rook");
  const put = (row: Infer<typeof Row>, n: number): void => {
    Object.assign(row, { whole: n, tenth: n, coarse: n, angle: n, float: n, double: n });
    row.inner = { all: [n], named: new Map([["a", n]]), maybe: n };
  };
  const numbers = [0, 0.5, -0.5, -0.25, 2.5, -2.5, 2 * Math.PI, -2e8];
  for (const n of [...numbers, ...Array.from({ length: 100 }, (_, at) => Math.sin(at) * 1.2 ** at)]) {
    const rounded = Row.create();
    Row.step(rounded, n, put);
    put(host.game.state, n);
    host.message(seat, null);
    assertEqual<Seen<typeof Row>>(host.view(seat), rounded);
    Row.step(rounded, n, () => {});
    assertEqual<Seen<typeof Row>>(host.view(seat), rounded);
  }
  const row = Row.create();
  for (const n of [2 ** 31, -1e12, 1e39, 1.7e308]) {
    Row.step(row, n, put);
    assertEqual([row.whole, row.tenth, row.float], [n, n, n > 1e38 ? n : Math.fround(n)]);
  }
  Row.step(row, -1.26, put);
  assertEqual([row.whole, row.tenth, row.coarse, row.angle], [-1, -1.3, 0, (819 * 2 * Math.PI) / 1_024]);
});

test("a schema is the tables of the documentation", () => {
  const State = t.struct({
    round: t.int(),
    cars: t.bySeat(Car).near("x", "y", { radius: 750, max: 150 }).history(500),
    level: t.struct({ code: t.text().group("team"), team: t.enum(["red", "blue"]) }),
    viewers: t.viewers(),
  });
  assertEqual(JSON.parse(JSON.stringify(State)).tables.slice(0, 4), [
    {
      key: "none",
      fields: [
        { path: ["round"], type: "int" },
        { path: ["level", "team"], type: "enum", values: ["red", "blue"] },
      ],
    },
    {
      ...{ parent: 0, path: ["cars"], key: "seat", history: 500, see: { near: { x: 2, y: 3, radius: 750, max: 150 } } },
      fields: [
        { path: ["name"], type: "text" },
        { path: ["kind"], type: "enum", values: ["kart", "truck"] },
        { path: ["x"], type: "fixed", scale: 16, smooth: true },
        { path: ["y"], type: "fixed", scale: 100_000, smooth: true, jump: 100 },
        { path: ["look", "team"], type: "int", optional: true },
        { path: ["look", "isLit"], type: "bool" },
      ],
    },
    { parent: 1, path: ["hand"], key: "index", see: { owner: { table: 1 } }, fields: [{ path: [], type: "int" }] },
    { parent: 0, path: ["level", "code"], key: "none", see: { group: { table: 0, field: 1 } }, fields: [{ path: [], type: "text" }] },
  ]);
});

test("an impossible schema is refused with its reason", () => {
  const Dot = t.struct({ x: t.int(), y: t.int(), name: t.text() });
  const many = (count: number, type: Schema): Schema => t.struct(Object.fromEntries(Array.from({ length: count }, (_, at) => [at, type])));
  const cases: [() => Schema, string][] = [
    [() => t.int as never, "the field it needs a type such as t.int(), with its parentheses"],
    [() => t.map({ x: t.int() } as never), "or t.struct({ … }) around this"],
    [() => t.fixed(0), "such as 1 / 16 or 0.01, not 0"],
    [() => t.angle(17), "from 2 to 16, not 17"],
    [() => t.enum("a", "a"), "has a value twice"],
    [() => t.optional(t.list(t.int())), "a list cannot be optional"],
    [() => t.optional(t.int().smooth()), "cannot be smooth()"],
    [() => t.map(t.bool() as never, Dot), "the keys of a map are t.int() or t.text()"],
    [() => t.local([]), "rows would share this object"],
    [() => t.bySeat(Dot).owner().group("name"), "one rule of who sees it, not owner() and group()"],
    [() => t.map(Dot).history(2_001), "from 1 to 2000"],
    [() => t.map(Dot).history(100), "it has a history(), but no smooth() field"],
    [() => t.map(Dot).owner(), "it has owner(), but is no t.bySeat and is in none"],
    [() => t.map(Dot).owner("name"), "which must be t.int, not t.text"],
    [() => t.map(Dot).owner("by"), "it has owner() by the field by, but there is no such field"],
    [() => t.map(Dot).group("name"), "it has group(), so the state needs `viewers: t.viewers()`"],
    [() => t.map(Dot).near("x", "y", { radius: 1 }), "it has near(), but seats have no position"],
    [() => t.list(Dot).owner("x"), "it is a list, which is seen whole or not at all"],
    [() => t.map(t.struct({ dots: t.map(Dot).near("x", "y", { radius: 1 }) })), "it.dots is inside of it, but near() is only for the top"],
    [() => t.struct({ one: t.viewers(), two: t.viewers() }), "it.two is a second t.viewers()"],
    [() => many(64, t.list(t.int())), "it.63 is one table too many"],
    [() => many(257, t.int()), "the state has 257 fields"],
  ];
  for (const [make, words] of cases) assertThrows(() => started(t.struct({ it: make() })), words);
  assertThrows(() => started(t.map(Dot)), "`static schema` must be a t.struct");
});
