// Requests that a match awaits.

import { type Context, type Match, type Outcome, type Player, Refusal, type RequestError, type Setup, t } from "rookery";
import { assert, assertEqual, assertThrows, MockBackend, MockHost, test } from "rookery/testing";

const State = t.struct({ gold: t.int() });

/** Runs what the test puts into `act` when it gets a message. */
class Game implements Match {
  static manifest = { name: "game", backend: false };
  static schema = State;
  state = State.create();
  answered: number[] = [];

  async join(ctx: Context, { id }: Player) {
    if (id === "early") throw new Refusal("at once");
    if (await ctx.storageOf(id, "bans").get("now")) throw new Refusal("banned");
  }

  async message(ctx: Context) {
    result = await act(ctx, this);
  }

  answer(_ctx: Context, request: number, _outcome: Outcome) {
    this.answered.push(request);
  }
}

class OwnSave extends Game {
  save() {
    return 0;
  }

  load() {}
}

let act: (ctx: Context, game: Game) => unknown;
let result: unknown;

function run(host: MockHost<Game>, next: typeof act): unknown {
  [act, result] = [next, "unanswered"];
  host.message(1, null as never);
  return result;
}

function seated(logic = Game, backend?: MockBackend): MockHost<Game, { gold: number }> {
  const host = new MockHost(logic, { backend });
  host.join("ana");
  return host;
}

const codeOf = (error: RequestError) => error.code;

test("storage, content and names can be awaited without a backend, and `answer` hears nothing of it", () => {
  const host = seated();
  host.backend.setContent("items", "sword", { price: 3 });
  const outcomes = run(host, async (ctx) => {
    const values = ctx.storage("bag");
    const { version } = await values.put("b", { n: 1 });
    await Promise.all([values.put("a", null), values.put("c", 3), values.delete("none"), ctx.mail.claim("shop")]);
    const first = await values.list({ limit: 2 });
    return [
      (await values.get("b"))?.version === version,
      await values.put("b", 2, { version: "" }).catch(codeOf),
      await values.delete("b", { version }),
      await values.get("b"),
      first.entries.map(({ key, value }) => [key, value]),
      (await values.list({ cursor: first.cursor })).entries.map(({ key }) => key),
      (await ctx.content("items", "sword"))?.value,
    ];
  });
  const listed = [
    ["a", null],
    ["b", { n: 1 }],
  ];
  assertEqual(outcomes, [true, "conflict", undefined, null, listed, ["c"], { price: 3 }]);
  assertEqual(host.game.answered, []);
  const other = seated(Game, host.backend);
  assertEqual(
    run(other, (ctx) => ctx.mail.claim("shop").catch(codeOf)),
    "taken",
  );
});

test("a failed request that is not caught has the author's line", () => {
  const host = seated();
  try {
    run(host, (ctx) => ctx.storage("bag").put("a", 1, { version: "7" }));
  } catch (error) {
    return assert(String(error).includes("put bag/a: conflict") && (error as Error).stack?.includes("awaiting.test.ts"));
  }
  assert(false);
});

test("what the code after an `await` sets is synced and saved", () => {
  const host = seated();
  run(host, async (ctx, game) => {
    await ctx.storage("bag").get("a");
    game.state.gold = 5;
  });
  assertEqual(host.view(1).gold, 5);
  host.upgrade();
  assertEqual(host.game.state.gold, 5);
});

test("a refusal after an `await` kicks the player or ends the match", () => {
  const host = seated();
  host.backend.commit((commit) => commit.put("bo", "bans", "now", true));
  assertThrows(() => host.join("early"), "at once");
  host.holdRequests();
  const seat = host.join("bo");
  assert(host.node.seats.has(seat));
  host.releaseRequests();
  assertEqual([...host.node.seats.keys()], [1]);
  class Closed extends Game {
    async start(ctx: Context, _setup: Setup) {
      if (!(await ctx.content("maps", "desert"))) throw new Refusal("no such map");
    }
  }
  assertEqual(new MockHost(Closed).result, { refused: "no such map" });
});

for (const logic of [Game, OwnSave]) {
  test(`after a restore of ${logic.name} an old answer is dropped, and is not taken for a new one`, () => {
    const host = new MockHost(logic);
    host.backend.commit((commit) => commit.put(null, "bag", "old", "old").put(null, "bag", "new", "new"));
    host.holdRequests();
    host.join("ana");
    run(host, (ctx) => ctx.storage("bag").get("old"));
    host.restore();
    host.restore();
    run(host, async (ctx) => (await ctx.storage("bag").get("new"))?.value);
    host.releaseRequests();
    assertEqual([result, host.game.answered], ["new", []]);
    assertEqual(host.node.lines.filter((line) => line.includes("is dropped")).length, 2);
  });
}

test("a script that awaits nothing keeps its own high numbers", () => {
  class Plain extends Game {
    async join() {}
  }
  const host = seated(Plain);
  run(host, (ctx) => ctx.storage("bag").read(2 ** 31, "a"));
  host.upgrade();
  assertEqual(host.game.answered, []);
  host.answer(2 ** 31, []);
  assertEqual(host.game.answered, [2 ** 31]);
});

test("a backend that the test names answers numbered requests too", () => {
  const backend = new MockBackend({});
  const host = seated(Game, backend);
  run(host, (ctx) => ctx.storage("bag").write(7, "a", 1));
  assertEqual([host.game.answered, backend.value(null, "bag", "a")], [[7], 1]);
});

test("a binary value comes back byte for byte", () => {
  class Binary extends Game {
    static manifest = { ...Game.manifest, codec: "binary" as const };
    async join(ctx: Context) {
      const values = ctx.storage("bag");
      await Promise.all([values.put("a", new Uint8Array([255, 0])), values.put("b", "1.0")]);
      result = (await values.list()).entries.map(({ value }) => [...(value as Uint8Array)].join());
    }
  }
  seated(Binary);
  assertEqual(result, ["255,0", "49,46,48"]);
});

test("a use of the backend without one names the remedy", () => {
  assertThrows(() => run(seated(), (ctx) => ctx.commit("a")), "say `backend: true`");
});
