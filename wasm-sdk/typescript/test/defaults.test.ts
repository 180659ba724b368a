// `.default()` and `t.set`: in `create`, through an upgrade, and in what a seat sees.

import { type Schema, t } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

function logicOf<V, S>(schema: Schema<V, S>) {
  return class {
    static manifest = { name: "game" };
    static schema = schema;
    state = schema.create();
  };
}

function playing<V, S>(schema: Schema<V, S>) {
  const host = new MockHost<{ state: V }, S>(logicOf(schema));
  const [rook, crow] = [host.join("Rook"), host.join("Crow")];
  const change = (code: (state: V) => unknown): void => {
    code(host.game.state);
    host.message(rook, null);
  };
  return { host, rook, crow, change };
}

const Item = t.struct({ kind: t.text(), uses: t.int().default(5), marks: t.list(t.int()) });
const FIELDS = {
  hp: t.int().default(100),
  mood: t.enum("calm", "angry").default("angry"),
  title: t.optional(t.text()).default("new"),
  blob: t.bytes().default(Uint8Array.of(1)),
  bag: t.list(Item).default([Item.create({ kind: "rope", marks: [1] })]),
  tags: t.set(t.text()).default(new Set(["fresh"])),
  ammo: t.map(t.list(t.int())).default(new Map([["bow", [3]]])),
  look: t.struct({ hat: t.text(), size: t.int().default(2), seen: t.local(0) }).default({ hat: "cap", seen: 1 }),
};
const DEFAULTS = {
  hp: 100,
  mood: "angry",
  title: "new",
  blob: Uint8Array.of(1),
  bag: [{ kind: "rope", uses: 5, marks: [1] }],
  tags: new Set(["fresh"]),
  ammo: new Map([["bow", [3]]]),
  look: { hat: "cap", size: 2, seen: 1 },
};

function objectsIn(value: unknown): unknown[] {
  if (typeof value !== "object" || value === null) return [];
  return [value, ...(value instanceof Map ? [...value.values()] : Object.values(value)).flatMap(objectsIn)];
}

function shareNothing(one: unknown, other: unknown): boolean {
  return objectsIn(one).every((object) => !objectsIn(other).includes(object));
}

test("create gives each row its own copy of a default", () => {
  const Hero = t.struct(FIELDS);
  assertEqual<unknown>(Hero.create(), DEFAULTS);
  assert(shareNothing(Hero.create(), Hero.create()));
  const { hp, mood, title, look } = Hero.create({ hp: 0, mood: undefined, title: undefined, look: { size: 3 } });
  assertEqual([hp, mood, title, look], [0, "angry", undefined, { hat: "cap", size: 3, seen: 1 }]);
  const given = [1];
  const list = t.list(t.int()).default(given);
  given.push(2);
  assertEqual(list.create(), [1]);
});

test("an upgrade gives old rows the defaults of new fields, and leaves an optional one empty that was emptied", () => {
  const { host, change } = playing(t.struct({ heroes: t.bySeat(t.struct({ name: t.text() })) }));
  change(({ heroes }) => heroes.set(1, { name: "Rook" }).set(2, { name: "Crow" }));
  const Next = logicOf(t.struct({ heroes: t.bySeat(t.struct({ name: t.text(), ...FIELDS })) }));
  host.upgrade(Next);
  const [one, other] = host.game.state.heroes.values();
  assertEqual<unknown>(one, { name: "Rook", ...DEFAULTS });
  assert(shareNothing(one, other));
  Object.assign(one, { title: undefined });
  host.upgrade(Next);
  assertEqual(
    [...host.game.state.heroes.values()].map((hero) => Reflect.get(hero, "title")),
    [undefined, "new"],
  );
  assertEqual(host.node.lines, []);
});

test("a default that does not fit is refused", () => {
  const cases: [() => Schema, string][] = [
    [() => t.int().default(1.5), "the default must be a whole number"],
    [() => t.float().default(Number.NaN), "the default must be a number"],
    [() => t.enum("a").default("b" as never), 'the default must be one of "a"'],
    [() => t.int().max(3).default(4), "from -2147483648 to 3"],
    [() => t.text().default("long").max(3), "the default is beyond max(3)"],
    [() => t.set(t.int()).default([1] as never), "the default must be a Set"],
    [() => t.bySeat(t.int()).default(new Map([[-1, 1]])), "each key is a whole number from 0"],
    [() => t.list(Item).default([{ uses: "" } as never]), "uses of an item of the default must be"],
    [() => Item.default({ size: 1 } as never), "has size, which is no field"],
    [() => t.struct({ hits: t.local(() => [0]) }).default({ hits: [] }), "no object, which rows would share"],
    [() => t.set(t.float()), "the members of a set are"],
    [() => t.optional(t.set(t.int())), "a set cannot be optional"],
  ];
  for (const [make, words] of cases) assertThrows(make, words);
});

test("a default stands in neither for a hidden value nor for a wrong one", () => {
  const Hero = t.struct({ gold: t.int().default(9).owner(), bag: t.list(t.int()).default([1]).owner(), hp: t.int().default(100) });
  const Trap = t.struct({ by: t.int().default(2) });
  const { host, rook, crow, change } = playing(t.struct({ heroes: t.bySeat(Hero), traps: t.map(Trap).owner("by") }));
  change(({ heroes, traps }) => {
    heroes.set(rook, Hero.create({ hp: "full" as never }));
    traps.set("made", Trap.create()).set("wrong", { by: Number.NaN });
  });
  assertEqual(host.view(crow), { heroes: new Map([[rook, { bag: [], hp: 0 }]]), traps: new Map([["made", { by: crow }]]) });
  assert(host.node.lines[0].endsWith("clients get the default of its type, not that of default()"), host.node.lines[0]);
});

test("an upgrade shows no row by a default", () => {
  const State = t.struct({ plans: t.map(t.struct({ team: t.enum("red", "blue") })).group("team"), viewers: t.viewers() });
  const { host, rook, change } = playing(State);
  change(({ plans, viewers }) => {
    viewers.set(rook, { groups: ["red"] });
    plans.set("wrong", { team: undefined as never }).set("blue", { team: "blue" });
  });
  host.restore();
  assertEqual(host.view(rook).plans.size, 0);
  const by = t.int().default(rook);
  for (const plans of [t.map(t.struct({ by })).owner("by"), t.map(t.struct({ of: t.struct({ by }) })).owner("of.by")]) {
    host.upgrade(logicOf(t.struct({ plans })));
    assertEqual(host.view(rook).plans.size, 0);
    assert(host.node.lines.at(-1)?.includes("by is undefined, not a whole number of 32 bits: it decides who sees what"));
  }
});

test("a set is a Set for a seat, under rules and through an upgrade, and a map of true in the schema", () => {
  const State = t.struct({
    ready: t.set(t.int()),
    keys: t.bySeat(t.set(t.enum("gold", "iron")).owner()),
    teams: t.map(t.struct({ codes: t.set(t.text()).group() })),
    viewers: t.viewers(),
  });
  const { host, rook, crow, change } = playing(State);
  change(({ ready, keys, teams, viewers }) => {
    ready.add(1).add(-7).add(3).delete(3);
    keys.set(rook, new Set(["gold"]));
    teams.set("red", { codes: new Set(["blue", "ö"]) });
    viewers.set(rook, { groups: ["red"] }).set(crow, { groups: ["blue"] });
  });
  host.upgrade();
  const seen = (keys: string[], codes: string[]): unknown => ({
    ready: new Set([1, -7]),
    keys: new Map([[rook, new Set(keys)]]),
    teams: new Map([["red", { codes: new Set(codes) }]]),
  });
  assertEqual<unknown>([host.view(rook), host.view(crow)], [seen(["gold"], ["blue", "ö"]), seen([], [])]);
  assertEqual(host.node.lines, []);
  const fields = [{ path: [], type: "bool", values: ["set"] }];
  assertEqual(JSON.parse(JSON.stringify(State)).tables[1], { parent: 0, path: ["ready"], key: "int", fields });
  change((state) => state.ready.add(0.5));
  change((state) => Object.assign(state, { ready: new Map([[1, true]]) }));
  assertEqual(host.view(rook).ready, new Set());
  assertEqual(host.node.lines, [
    "state.ready has the key 0.5, not a whole number of 32 bits: clients do not get that row",
    "state.ready is a Map, not a Set: clients get an empty one",
  ]);
});
