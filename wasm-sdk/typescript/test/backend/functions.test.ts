// Functions, hooks and gates, on the mock backend.

import { type FunctionContext, type HookContext, Refusal, RequestError, type Script } from "rookery";
import { assertEqual, assertThrows, MockBackend, test } from "rookery/testing";

const script = {
  functions: {
    async buy(ctx, item: string) {
      if ((await ctx.counter(ctx.player.id, "gold")) < 10) throw new Refusal("not enough gold");
      const bag = (await ctx.storageOf(ctx.player.id, "bag").get<string[]>("items"))?.value ?? [];
      ctx.commit.add(ctx.player.id, "gold", -10).put(ctx.player.id, "bag", "items", [...bag, item]);
      return bag.length + 1;
    },
    run: (ctx: FunctionContext) => act(ctx),
  },
  hooks: {
    paid: (ctx: HookContext, { id }: { id: string }) => ctx.commit.once(id).add(ctx.headers.player, "gold", 100),
  },
  gates: {
    chat(_ctx, { text }) {
      if (text === "spam") throw new Refusal("no spam");
      return { no: false, darn: { text: "****" }, heck: "****" }[text];
    },
  },
} satisfies Script;

let act: (ctx: FunctionContext) => unknown;

function run(next: typeof act, backend = new MockBackend(script)): unknown {
  act = next;
  return backend.call("run");
}

function withGold(gold: number): MockBackend<typeof script> {
  const backend = new MockBackend(script);
  backend.commit((commit) => commit.add("ana", "gold", gold));
  return backend;
}

test("a function commits when it returns, and not when it refuses or fails", () => {
  const backend = withGold(15);
  assertEqual(backend.call("buy", "sword", { player: "ana" }), 1);
  assertThrows(() => backend.call("buy", "axe", { player: "ana" }), "Refusal: not enough gold");
  for (const thrown of [new Refusal("no"), new Error("no")]) {
    const giveUp = (ctx: FunctionContext) => {
      ctx.commit.add("ana", "gold", 1);
      throw thrown;
    };
    assertThrows(() => run(giveUp, backend), "no");
  }
  assertThrows(() => run((ctx) => ctx.commit.add("ana", "gold", -6), backend), "Refusal: gold would fall below 0");
  assertEqual([backend.counter("ana", "gold"), backend.value("ana", "bag", "items")], [5, ["sword"]]);
});

test("a function runs again if what it has read was changed", () => {
  const backend = withGold(30);
  const buy = (item: string, meanwhile?: () => void) => backend.call("buy", item, { player: "ana", meanwhile });
  buy("axe", () => buy("bow"));
  assertEqual([backend.conflicts, backend.value("ana", "bag", "items")], [1, ["bow", "axe"]]);
  assertThrows(() => buy("cap", () => buy("dirk")), "not enough gold");
  assertEqual(backend.counter("ana", "gold"), 0);
});

test("a function that runs again creates its match once", () => {
  const backend = withGold(1);
  act = async (ctx) => ctx.commit.add("bo", "gold", await ctx.counter("ana", "gold")).signal((await ctx.createMatch()).match);
  backend.call("run", null, { meanwhile: () => backend.commit((commit) => commit.add("ana", "gold", 1)) });
  assertEqual([backend.counter("bo", "gold"), backend.created.length, backend.signals], [2, 1, [{ match: "created-1" }]]);
});

test("a repeat counts once and gets the first answer", () => {
  const backend = withGold(10);
  const buy = (player: string) => backend.call("buy", "sword", { player, key: "k" });
  assertEqual([buy("ana"), buy("ana")], [1, 1]);
  assertThrows(() => buy("bo"), "not enough gold");
  backend.commit((commit) => commit.add("bo", "gold", 10));
  assertThrows(() => buy("bo"), "not enough gold");
  for (const id of ["r1", "r1", "r2"]) backend.call("paid", { id }, { headers: { player: "ana" } });
  assertEqual(backend.counter("ana", "gold"), 200);
  assertThrows(() => backend.call("paid", { id: "r3" }, { player: "ana" }), "no function paid that players may call");
});

test("an operator is no player", () => {
  assertEqual(
    run((ctx) => [ctx.caller, ctx.player === undefined, "send" in ctx, Date.now() === ctx.unixMs]),
    ["operator", true, false, true],
  );
});

test("what cannot work in a function fails clearly", () => {
  assertThrows(() => run(() => new Promise(() => {})), "the function run awaits a promise that nothing can settle");
  assertThrows(() => run(() => setTimeout(() => {})), "a function has no setTimeout");
  assertThrows(() => run(() => new Map()), "the answer of run must be JSON");
  assertThrows(() => run(() => () => {}), "the answer of run must be JSON");
  assertThrows(() => run(() => 1n), "the answer of run must be JSON");
  assertThrows(() => run((ctx) => ({ gold: ctx.counter("ana", "gold") })), "`gold` in the answer of run must be JSON, not a promise");
});

test("a gate passes, changes or refuses", () => {
  const chat = (text: string) => new MockBackend(script).gate("chat", { channel: "room:a", text }, { player: "ana" });
  assertEqual([chat("hi"), chat("darn")], [undefined, { text: "****" }]);
  assertThrows(() => chat("spam"), "Refusal: no spam");
  assertThrows(() => chat("no"), "Refusal: the gate chat has returned false");
  assertThrows(() => chat("heck"), "or an object with the changes");
});

test("a function reads content, lists, endpoints and another module's values, and creates matches", () => {
  const backend = new MockBackend(script, { namespace: withGold(7) });
  backend.setContent("items", "sword", 3);
  backend.commit((commit) => commit.put(null, "news", "b", 2).put(null, "news", "a", 1));
  backend.endpoint("studio", ({ path, json }) => {
    if (path === "/slow") throw new RequestError("timeout");
    return { body: { got: json } };
  });
  const answers = run(
    async (ctx) => [
      await ctx.counters("ana"),
      (await ctx.content("items", "sword"))?.value,
      (await ctx.storage("news").list()).entries.map(({ value }) => value),
      await ctx.http("studio", { method: "POST", json: 1 }),
      await ctx.http("studio", { path: "/slow" }).catch((error: RequestError) => error.code),
      await ctx.createMatch({ params: 5 }),
    ],
    backend,
  );
  assertEqual(answers, [{ gold: 7 }, 3, [1, 2], { status: 200, headers: {}, body: '{"got":1}' }, "timeout", { match: "created-1" }]);
  assertEqual(backend.created, [{ match: "created-1", params: 5 }]);
  assertEqual(
    run(async (ctx) => (await ctx.resetCode("ana")).code, backend),
    "rookery_reset_ana",
  );
});

test("a schedule fires in its time zone, among the jobs, until the test calls its job or holds it", () => {
  const ran: string[] = [];
  const timed = {
    jobs: { tidy: (ctx, why: string) => void ran.push(`${why} ${new Date(ctx.due).toISOString().slice(8, 13)}`) },
    schedules: { nightly: { cron: "0 3 * * *", job: "tidy", timeZone: "Europe/Berlin", data: "night" } },
  } satisfies Script;
  // Berlin's clocks go forward in the night after this day.
  const [called, held] = [1, 2].map(() => new MockBackend(timed, { unixMs: Date.UTC(2030, 2, 30) }));
  called.commit((commit) => commit.job("tidy", "noon", { afterMs: 12 * 3_600_000 }));
  called.advance(2 * 86_400_000);
  called.call("tidy", "hand");
  held.holdSchedules();
  for (const backend of [called, held]) backend.advance(86_400_000);
  assertEqual(ran, ["night 30T02", "noon 30T12", "night 31T01", "hand 01T00"]);
  assertThrows(() => new MockBackend({ ...timed, schedules: { odd: { cron: "0 25 * * *", job: "tidy" } } }), "not a cron expression");
});

test("a declaration that is partly wrong is refused", () => {
  assertThrows(() => new MockBackend({ functions: { buy() {}, price: 3 as never } }), "but `price` in it is 3");
});

test("a public read has its query and no player, and changes nothing", () => {
  const backend = new MockBackend({ functions: { look: (_ctx: FunctionContext, query: unknown) => query, run: script.functions.run } });
  const read = (next: typeof act): unknown => {
    act = next;
    return backend.read("run");
  };
  backend.endpoint("studio", () => ({ status: 200 }));
  assertEqual(
    read(async (ctx) => [ctx.caller, ctx.player === undefined, await ctx.counter(null, "gold")]),
    ["read", true, 0],
  );
  assertEqual(backend.read("look", { limit: "3" }), { limit: "3" });
  assertThrows(() => read((ctx) => ctx.commit.add(null, "gold", 1)), "has no commit");
  assertThrows(() => read((ctx) => ctx.http("studio")), "has no http");
  assertThrows(() => read((ctx) => ctx.createMatch()), "has no create_match");
  assertThrows(() => read((ctx) => ctx.resetCode("ana")), "has no reset_code");
  assertEqual([backend.counter(null, "gold"), backend.created], [0, []]);
});
