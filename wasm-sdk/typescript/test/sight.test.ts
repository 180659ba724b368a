// Who sees what of synced state, by `MockHost.view`.

import { type Schema, t } from "rookery";
import { assertEqual, MockHost, test } from "rookery/testing";

/** Starts a match with seats 1 to 3. The returned `seen` syncs the state, and returns the selected part of each seat's view. */
function playing<V, S>(schema: Schema<V, S>, first: Partial<V> = {}, tickHz = 0) {
  class Game {
    static manifest = { name: "game", tickHz };
    static schema = schema;
    state: V = { ...schema.create(), ...first };
  }
  const host = new MockHost<Game, S>(Game);
  const seats = ["Rook", "Crow", "Jay"].map((name) => host.join(name));
  const sync = (): void => (tickHz ? host.advance(1_000 / tickHz) : host.message(1, null));
  const seen = <P>(part: (view: S) => P): P[] => {
    sync();
    return seats.map((seat) => part(host.view(seat)));
  };
  return { state: host.game.state, sync, seen, lines: host.node.lines };
}

test("only its owner sees a hand, a field or a row", () => {
  const Player = t.struct({ hand: t.list(t.int()).owner(), gold: t.int().owner(), ally: t.int(), note: t.text().owner("ally") });
  const Trap = t.struct({ by: t.optional(t.int()), spikes: t.list(t.int()) });
  const { state, seen } = playing(t.struct({ players: t.bySeat(Player), traps: t.map(Trap).owner("by"), viewers: t.viewers() }));
  state.players.set(1, { hand: [7], gold: 5, ally: 2, note: "hush" });
  state.traps.set("pit", { by: 3, spikes: [1] }).set("lost", { spikes: [] });
  assertEqual(
    seen((view) => view.players.get(1)),
    [
      { hand: [7], gold: 5, ally: 2 },
      { hand: [], ally: 2, note: "hush" },
      { hand: [], ally: 2 },
    ],
  );
  const traps = () => seen((view) => [...view.traps.keys()].join());
  assertEqual(traps(), ["", "", "pit"]);
  state.viewers.set(1, { all: true }).set(2, { follows: 3 }).set(3, { follows: 1 });
  assertEqual(traps(), ["pit,lost", "pit", "pit,lost"]);
  assertEqual(seen(Object.keys)[0], ["players", "traps"]);
});

test("a group is a number or a text, and undefined is none", () => {
  const Plan = t.struct({ team: t.int() });
  const { state, seen, lines } = playing(
    t.struct({ plans: t.map(Plan).group("team"), chats: t.map(t.text()).group(), viewers: t.viewers() }),
  );
  state.plans.set("left", { team: 0 }).set("right", { team: 1 });
  state.chats.set("red", "hi").set("", "nobody").set("undefined", "nobody");
  state.viewers.set(1, { groups: [undefined, 0, "red"] }).set(2, { groups: ["1", {} as never] });
  assertEqual(
    seen((view) => [...view.plans.keys(), ...view.chats.keys()].join()),
    ["left,red", "right", ""],
  );
  assertEqual(lines, ["state.viewers[2].groups[1] is an object, not a text: it is no group"]);
});

test("a row comes into sight at the radius and leaves it at 1.1 times that", () => {
  const Dot = t.struct({ x: t.fixed(1), y: t.fixed(1) });
  const State = t.struct({
    cars: t.bySeat(Dot).near("x", "y", { radius: 100, max: 2 }),
    coins: t.map(Dot).near("x", "y", { radius: 100 }),
    viewers: t.viewers(),
  });
  const { state, sync, seen } = playing(State);
  const coin = { x: 105, y: 0 };
  const coins = () => seen((view) => view.coins.size);
  state.cars.set(1, { x: 0, y: 0 }).set(2, { x: 0, y: 90 }).set(4, { x: 0, y: 10 });
  state.coins.set("gold", coin);
  assertEqual(coins(), [0, 0, 0]);
  coin.x = 100;
  sync();
  coin.x = 110;
  assertEqual(coins(), [1, 0, 0]);
  coin.x = 111;
  assertEqual(coins(), [0, 0, 0]);
  state.viewers.set(2, { radius: 200 }).set(3, { x: 150, y: 0 });
  assertEqual(coins(), [0, 1, 1]);
  assertEqual(
    seen((view) => [...view.cars.keys()].join()),
    ["1,4", "2,4", ""],
  );
});

test("with max a seen row stays until another is clearly nearer, or a new row has its key", () => {
  const Dot = t.struct({ x: t.fixed(1 / 16), y: t.fixed(1 / 16) });
  const { state, seen } = playing(t.struct({ ships: t.bySeat(Dot), rocks: t.map(Dot).near("x", "y", { radius: 100, max: 1 }) }));
  const rockAt = (x: number) => {
    state.ships.set(1, { x, y: 0 });
    return seen((view) => [...view.rocks.keys()].join())[0];
  };
  state.rocks.set("left", { x: -80, y: 0 }).set("right", { x: 80, y: 0 });
  assertEqual([-0.25, 0.25, 3.75, 4, -0.25].map(rockAt), ["left", "left", "left", "right", "right"]);
  state.rocks.delete("right");
  state.rocks.set("right", { x: 80, y: 0 });
  assertEqual(rockAt(-0.25), "left");
});

test("nobody gets a row whose group or owner is wrong, and the warning names the field", () => {
  const cases: [Schema, fine: unknown, wrong: unknown[]][] = [
    [t.enum("north", "south"), "north", ["South", 0, undefined, null]],
    [t.text(), "", [0, undefined, {}, "n".repeat(2 ** 20)]],
    [t.int(), 0, [0.4, 1.5, "1", Number.NaN, Number.POSITIVE_INFINITY, 2 ** 31, -(2 ** 40), 1n, undefined]],
    [t.optional(t.int()), 1, [1.2, 2 ** 31, "1"]],
  ];
  for (const [by, fine, wrong] of cases) {
    const Plan = t.struct({ by, steps: t.list(t.int()) });
    const isSeat = typeof fine === "number";
    for (const rule of isSeat ? (["group", "owner"] as const) : (["group"] as const)) {
      const { state, seen, lines } = playing(t.struct({ plans: t.map(Plan)[rule]("by"), viewers: t.viewers() }));
      state.viewers.set(1, { groups: ["north", "", 0, 1, 2, 2 ** 31 - 1, -(2 ** 31)] }).set(3, { follows: 0 });
      for (const value of wrong) {
        state.plans.set("wrong", { by: value, steps: [1] }).set("fine", { by: rule === "owner" ? 1 : fine, steps: [2] });
        assertEqual(
          seen((view) => [...view.plans].map(([key, { steps }]) => `${key} ${steps}`).join()),
          ["fine 2", "", ""],
        );
      }
      assertEqual(lines.length > 0 && lines.every((line) => /^state.plans\["wrong"\].by is .*nobody gets that row/.test(line)), true);
    }
  }
});

test("a wrong field of a row above hides only what it decides on, also if that is manual", () => {
  const Player = t.struct({ orders: t.list(t.int()).group("squad"), squad: t.enum("north", "south") });
  const State = t.struct({ turn: t.int(), hint: t.text().owner("turn").manual(), players: t.bySeat(Player), viewers: t.viewers() });
  const { state, seen, lines } = playing(State, { turn: 1, hint: "hush" });
  state.viewers.set(1, { groups: ["north"] });
  state.players.set(2, { orders: [7], squad: "South" as never }).set(3, { orders: [8], squad: "north" });
  assertEqual(seen((view) => [...view.players.values()].map(({ orders }) => orders))[0], [[], [8]]);
  const hints = () => seen((view) => view.hint ?? "");
  assertEqual(hints(), ["hush", "", ""]);
  state.turn = 1.5;
  assertEqual(hints(), ["", "", ""]);
  state.turn = 3;
  assertEqual(hints(), ["", "", "hush"]);
  state.hint = "not touched";
  assertEqual(hints(), ["", "", "hush"]);
  assertEqual(lines, [
    'state.players[2].squad is "South", not one of "north", "south": it decides who sees what, so nobody gets its state.players.orders',
    "state.turn is 1.5, not a whole number of 32 bits: it decides who sees what, so nobody gets its state.hint",
  ]);
});

test("a wrong position is near nobody, and gives its seat no eye", () => {
  const Dot = t.struct({ x: t.fixed(1), y: t.fixed(1) });
  const Coin = t.struct({ x: t.fixed(1), y: t.fixed(1), marks: t.list(t.int()).manual() });
  const coin = { x: 0, y: 0, marks: [5] };
  const State = t.struct({ cars: t.bySeat(Dot), coins: t.map(Coin).near("x", "y", { radius: 100 }) });
  const { state, seen } = playing(State, { coins: new Map([["gold", coin]]) }, 10);
  const marks = () => seen((view) => view.coins.get("gold")?.marks.join() ?? "");
  state.cars.set(1, { x: 0.4, y: 0 }).set(3, { x: 2 ** 31 - 1, y: 0 });
  for (const x of [Number.NaN, "500", undefined, 1e30] as number[]) {
    state.cars.set(2, { x, y: 0 });
    coin.x = x;
    assertEqual(marks(), ["", "", ""]);
    coin.x = 0;
    assertEqual(marks(), ["5", "", ""]);
  }
});

test("a wrong value in a viewer shows its seat no more", () => {
  const Dot = t.struct({ x: t.float(), y: t.float() });
  const { state, seen, lines } = playing(
    t.struct({
      cars: t.bySeat(Dot).near("x", "y", { radius: 100 }),
      hands: t.bySeat(t.int()).owner(),
      chats: t.map(t.text()).group(),
      viewers: t.viewers(),
    }),
  );
  state.cars.set(1, { x: 0, y: 0 }).set(2, { x: 0, y: 0 });
  state.hands.set(2, 7);
  state.chats.set("red", "hi").set("NaN", "nobody").set("", "nobody");
  const sight = (viewer: object): string => {
    state.viewers.set(1, { groups: ["red"], ...viewer });
    return seen((view) => [view.cars, view.hands, view.chats].map((rows) => [...rows.keys()].join()).join(" "))[0];
  };
  assertEqual(sight({}), "1,2  red");
  for (const eye of [{ radius: Number.NaN }, { radius: "5" }, { radius: 1e300 }, { x: Number.NaN, y: 500 }, { x: 500, y: "0" }]) {
    assertEqual(sight(eye), "1  red");
  }
  for (const rights of [{ follows: 1.6 }, { follows: "2" }, { all: "false" }, { groups: [Number.NaN, "n".repeat(2 ** 20), "red"] }]) {
    assertEqual(sight(rights), "1,2  red");
  }
  assertEqual(lines[0], "state.viewers[1].radius is NaN, not a finite number: no row is near that seat");
});
