// Values that JSON or the synced state would change: each fails where it leaves the match, and the error names its field.

import { type Context, type Match, t } from "rookery";
import { assert, assertEqual, assertThrows, MockHost, test } from "rookery/testing";

/** Starts a match with one player. `run` executes a callback in a call of the match. */
function playing() {
  let next: (ctx: Context) => unknown;
  const host = new MockHost(
    class implements Match {
      static manifest = { name: "game" };
      message = (ctx: Context): unknown => next(ctx);
    },
  );
  const seat = host.join("ana");
  const run = (call: typeof next): void => {
    next = call;
    host.message(seat, null);
  };
  return { host, seat, run };
}

const circle: Record<string, unknown> = {};
circle.self = circle;
const nested = (levels: number): unknown => (levels === 0 ? 0 : [nested(levels - 1)]);

const UNFIT: [value: unknown, words: string][] = [
  [{ bag: new Map([["rope", 1]]) }, "`bag` in"],
  [{ heroes: [{}, { seen: new Set() }] }, "`heroes[1].seen` in"],
  [{ at: { x: Number.NaN } }, "`at.x` in"],
  [[1, Infinity], "`[1]` in"],
  [{ id: 1n }, "`id` in"],
  [{ pixels: new Uint8Array(1) }, "`pixels` in"],
  [circle, "contains itself"],
  [nested(128), "deeper than 127 levels"],
];

test("storage, transfers, mail and results refuse what would not come back", () => {
  const { host, seat, run } = playing();
  for (const [value, words] of [...UNFIT, [{ done: () => {} }, "`done` in"] as const]) {
    assertThrows(() => run((ctx) => ctx.storage("bags").put("ana", value)), words);
    assertThrows(() => run((ctx) => ctx.storage("bags").write(1, "ana", value)), words);
    assertThrows(() => run((ctx) => ctx.mail.transfer(1, seat, "realm/cave", value)), words);
    assertThrows(() => run((ctx) => ctx.mail.tell(1, "realm/cave", value)), words);
    assertThrows(() => run((ctx) => ctx.finish(value)), words);
  }
  assertThrows(() => run((ctx) => ctx.setLabel({ level: Number.NaN })), "`level` of a label");
  assertEqual(host.takeRequests(), []);
  run((ctx) => ctx.finish({ deep: nested(126), on: new Date(0), none: undefined }));
  assertEqual(host.result, { deep: nested(126), on: "1970-01-01T00:00:00.000Z" });
});

test("a message that cannot be encoded fails alone", () => {
  for (const [value, words] of UNFIT) {
    const { host, seat, run } = playing();
    run((ctx) => [ctx.send(seat, value), ctx.publish("score", value), ctx.send(seat, { hp: 1, hit: () => {} })]);
    assertEqual([host.heard(seat), host.published("score")], [[{ hp: 1 }], undefined]);
    assert(host.trouble[0].example.includes(words), host.trouble[0].example);
  }
});

test("any schema of inputs is checked", () => {
  class Pile {
    static manifest = { name: "pile" };
    static inputs = t.int();
    stones = 9;
    message(_ctx: Context, _seat: number, taken: number): void {
      this.stones -= taken;
    }
  }
  const host = new MockHost(Pile);
  const seat = host.join("ana");
  for (const input of ["x", null, 1.5, 2]) host.message(seat, input as number);
  assertEqual([host.game.stones, host.misfits.length], [7, 3]);
  const untagged = Object.assign(class extends Pile {}, { inputs: { take: t.int() } });
  assertThrows(() => new MockHost(untagged), "must be one schema");
});

test("no client gets a number in place of one that its field cannot hold", () => {
  const State = t.struct({ pot: t.int(), laps: t.list(t.float()), ships: t.map(t.struct({ x: t.fixed(0.5), cargo: t.list(t.int()) })) });
  const start = (tickHz: number) => {
    const host = new MockHost(
      class {
        static manifest = { name: "race", tickHz };
        static schema = State;
        state = State.create({ ships: new Map(["a", "b"].map((name) => [name, { x: 1, cargo: [2] }])) });
      },
    );
    const seat = host.join("ana");
    const sync = (): void => (tickHz ? host.advance(100) : host.resync(seat));
    return { host, seat, sync, state: host.game.state, ship: host.game.state.ships.get("a") as { x: number } };
  };
  const [one, other, ticking] = [start(0), start(0), start(10)];
  one.state.pot = 3_000_000_000;
  assertThrows(one.sync, "state.pot is 3000000000");
  other.state.laps.push(Number.NaN);
  assertThrows(other.sync, "state.laps[0] is NaN");
  for (const [pot, lap] of [
    [7, 1],
    [3_000_000_000, Number.NaN],
  ]) {
    Object.assign(ticking.state, { pot, laps: [lap, 2] });
    ticking.sync();
  }
  const { pot, laps } = ticking.host.view(ticking.seat);
  assertEqual([pot, laps[0], laps[1], ticking.host.trouble.length], [7, undefined, 2, 2]);
  const [turns, race] = [start(0), start(10)];
  turns.ship.x = race.ship.x = Number.NaN;
  assertThrows(turns.sync, 'state.ships["a"].x is NaN');
  race.sync();
  assertEqual([...race.host.view(race.seat).ships.keys()], ["b"]);
  assert(race.host.trouble[0].example.includes("clients do not get that row"));
  race.ship.x = 4;
  race.sync();
  assertEqual(race.host.view(race.seat).ships.get("a"), { x: 4, cargo: [2] });
});
