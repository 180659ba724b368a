// Who sees what of synced state, by `MockHost.view`.

import { type Schema, t } from "rookery";
import { assertEqual, MockHost, test } from "rookery/testing";

/** A match with the seats 1 to 3. `seen` syncs, and returns a part of each one's view. */
function playing<V, S>(schema: Schema<V, S>) {
  class Game {
    static manifest = { name: "game" };
    static schema = schema;
    state = schema.create();
  }
  const host = new MockHost<Game, S>(Game);
  const seats = ["Rook", "Crow", "Jay"].map((name) => host.join(name));
  const sync = (): void => host.message(1, null);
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
  assertEqual(lines, ["state.viewers[2].groups[1] is an object, not a text: clients get the default"]);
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
