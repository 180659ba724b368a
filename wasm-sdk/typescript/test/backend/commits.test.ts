// Commits and reads of a match, on the mock backend.

import type { Commit, Context, Match, MatchCommit, RequestError, Script, Signal } from "rookery";
import { assert, assertEqual, assertThrows, MockBackend, MockHost, test } from "rookery/testing";

class Game implements Match {
  static manifest = { name: "game" };
  signals: unknown[] = [];

  async message(ctx: Context) {
    result = await act(ctx);
  }

  signal(ctx: Context, signal: Signal) {
    if (signal.topic === "operator") this.signals.push(signal.data);
    if (signal.topic === "match.ending") ctx.commit("last").add(null, "ended", 1);
  }
}

const script = {
  default: Game,
  leaderboards: { wins: { keep: "sum", period: "week" }, laps: { order: "low" }, rating: { keep: "sum", initial: 1000 } },
  jobs: { tidy: (ctx, amount: number) => ctx.commit.add(null, "tidied", amount) },
} satisfies Script;

let act: (ctx: Context) => unknown;
let result: unknown;

function begin(backend = new MockBackend(script)) {
  const host = new MockHost(Game, { backend });
  host.join("ana");
  const run = (next: typeof act): unknown => {
    act = next;
    host.message(1, null as never);
    return result;
  };
  return { host, backend, run };
}

const refusal = ({ code, index }: RequestError) => [code, index];

test("a commit does all that it names", () => {
  const { host, backend, run } = begin();
  const committed = run((ctx) =>
    ctx
      .commit("all")
      .add("ana", "gold", 10, { reason: "won" })
      .submit("rating", "ana", 16)
      .put("ana", "bag", "sword", { sharp: true })
      .notify("bo", "beaten", { by: "ana" })
      .relate({ kind: "friend", player: "ana", other: "bo" })
      .job("tidy", 3, { afterMs: 1_000 })
      .webhook("studio", "won", 1)
      .signal(host.id, "paid"),
  ) as Awaited<MatchCommit>;
  assertEqual([committed.results.slice(0, 2), committed.repeat], [[{ value: 10 }, { score: 1016 }], false]);
  assertEqual(backend.ledger("ana"), [{ name: "gold", amount: 10, value: 10, reason: "won" }]);
  assertEqual(backend.value("ana", "bag", "sword"), { sharp: true });
  assertEqual(backend.notifications("bo"), [{ kind: "beaten", data: { by: "ana" } }]);
  assertEqual(backend.relations({ kind: "friend", player: "bo" })[0].player, "ana");
  assertEqual(backend.webhooks, [{ endpoint: "studio", type: "won", data: 1 }]);
  assertEqual(host.game.signals, ["paid"]);
  backend.advance(999);
  assertEqual([backend.jobs.length, backend.counter(null, "tidied")], [1, 0]);
  backend.advance(1);
  assertEqual([backend.jobs.length, backend.counter(null, "tidied")], [0, 3]);
});

test("a refused commit changes nothing and leaves its key free, and fails the call only if it is awaited", () => {
  const { host, backend, run } = begin();
  const trade = (ctx: Context) => ctx.commit("trade").add("bo", "gold", 5).webhook("studio", "traded").add("ana", "gold", -5);
  assertEqual(
    run((ctx) => trade(ctx).catch(refusal as never)),
    ["floor", 2],
  );
  assertThrows(() => run(trade), 'the commit "trade": floor');
  run((ctx) => void trade(ctx));
  assert(host.node.lines.at(-1)?.includes("was refused"));
  assertEqual([backend.counter("bo", "gold"), backend.webhooks, backend.ledger("bo")], [0, [], []]);
  backend.commit((commit) => commit.add("ana", "gold", 5));
  run(trade);
  assertEqual(backend.counter("bo", "gold"), 5);
  assertEqual(
    run((ctx) =>
      ctx
        .commit("cap")
        .add("bo", "gold", 1, { ceiling: 5 })
        .catch(refusal as never),
    ),
    ["ceiling", 0],
  );
});

test("a key counts once in its match, and `once` in all", () => {
  const first = begin();
  const { backend } = first;
  const second = begin(backend);
  const pay = (ctx: Context) => ctx.commit("pay").add("ana", "gold", 1);
  const bonus = (ctx: Context) => ctx.commit("bonus").once("bonus/ana").add("ana", "gems", 1);
  first.run(pay);
  first.host.restore();
  assertEqual(first.run(pay), { results: [{ value: 1 }], repeat: true });
  second.run(pay);
  first.run(bonus);
  second.run(bonus);
  assertEqual([backend.counter("ana", "gold"), backend.counter("ana", "gems")], [2, 1]);
});

test("a commit is open until its call ends or it is awaited, and reads that follow it see it", () => {
  const { run } = begin();
  const read = run((ctx) => {
    const commit = ctx.commit("a").add("ana", "gold", 1);
    const reads = Promise.all([ctx.counter("ana", "gold"), ctx.storage("bag").get("a")]);
    commit.add("ana", "gold", 1).put(null, "bag", "a", 7);
    return reads.then(([gold, stored]) => [gold, stored?.value]);
  });
  assertEqual(read, [2, 7]);
  const late = async (ctx: Context) => {
    const commit = ctx.commit("b");
    commit.add("ana", "gold", await ctx.counter("ana", "gold"));
  };
  assertThrows(() => run(late), 'the commit "b" was sent when its call ended');
  assertEqual((run((ctx) => ctx.commit("b").add("ana", "gold", 1)) as Awaited<MatchCommit>).repeat, false);
  const awaited = (ctx: Context) => {
    const commit = ctx.commit("c");
    commit.then();
    commit.once("c");
  };
  assertThrows(() => run(awaited), "when it was awaited");
});

test("commits of the last calls count", () => {
  const { backend, run } = begin();
  run((ctx) => {
    const commit = ctx.commit("reward");
    ctx.finish(null);
    commit.add("ana", "gold", 1);
  });
  assertEqual([backend.counter("ana", "gold"), backend.counter(null, "ended")], [1, 1]);
});

test("a commit that the node does not take is logged", () => {
  const { host, run } = begin();
  host.holdRequests();
  run((ctx) => void ctx.commit("a").add("ana", "gold", 1));
  host.answer(2 ** 31, "busy");
  assertEqual(host.node.lines, ['the commit "a" was not made: busy']);
});

test("a commit from before a restore is trouble only if it fails, or was awaited", () => {
  const cases: [typeof act, number, RegExp | undefined][] = [
    [(ctx) => void ctx.commit().add("ana", "gold", 1), 1, undefined],
    [(ctx) => void ctx.commit().add("ana", "gold", -1), 0, /before the match was loaded: floor/],
    [(ctx) => ctx.commit().add("ana", "gold", 1), 1, /the code that awaited it does not run/],
  ];
  for (const [commit, gold, expected] of cases) {
    const { host, backend, run } = begin();
    host.holdRequests();
    run(commit);
    host.restore();
    host.releaseRequests();
    const examples = host.trouble.map(({ example }) => example);
    assertEqual([backend.counter("ana", "gold"), examples.length], [gold, expected ? 1 : 0]);
    assert(!expected || expected.test(examples[0]), examples[0]);
  }
});

test("wrong arguments throw in the call", () => {
  const none = undefined as never;
  const cases: [(commit: Commit) => unknown, string][] = [
    [(commit) => commit.add(none, "gold", 1), "the owner of add must be a string, or null"],
    [(commit) => commit.add("a", "gold", 0.5), "the amount of add must be a whole number"],
    [(commit) => commit.add("a", "gold", 2 ** 53), "whole number"],
    [(commit) => commit.add("a", "gold", Promise.resolve(1) as never), "is an `await` missing?"],
    [(commit) => commit.add("a", "gold", 1, { flor: 0 } as never), "add has no option `flor`, only floor, ceiling, reason"],
    [(commit) => commit.put("a", "b", "c", none), "must be JSON, not undefined"],
    [(commit) => commit.put("a", "b", "c", { cards: new Set() }), "`value.cards` in put must be JSON"],
    [(commit) => commit.notify("a", "b", { gold: NaN }), "`data.gold` in notify must be JSON, not NaN"],
    [(commit) => commit.submit("toString", "a", 1), 'the board "toString" is not in `export const leaderboards` (wins, laps, rating)'],
    [(commit) => commit.job("sweep"), 'the job "sweep" is not in `export const jobs` (tidy)'],
    [(commit) => commit.job("tidy", 1, { afterMs: -1 }), "`afterMs` of job must be a whole number from 0"],
    [(commit) => commit.relate({ kind: "friend", player: "a", other: none }), "`other` of relate must be a string"],
    [(commit) => commit.once("a").once("b"), "one key of once"],
    [(commit) => Array.from({ length: 1_001 }, () => commit.add("a", "b", 1)), "at most 1000 operations"],
  ];
  const { backend, run } = begin();
  for (const [write, words] of cases) assertThrows(() => backend.commit(write), words);
  assertThrows(() => run((ctx) => ctx.counter(none, "gold")), "the owner of a counter");
  assertThrows(() => run((ctx) => ctx.commit(none)), "the key of a commit");
});

test("a board begins again as the clock advances", () => {
  // A Tuesday.
  const { backend, run } = begin(new MockBackend(script, { unixMs: Date.UTC(2030, 0, 1) }));
  backend.commit((commit) => commit.submit("wins", "ana", 1).submit("wins", "ana", 1));
  const scores = (board: string, period: number) => run((ctx) => ctx.leaderboard(board).scores(["ana"], { period }));
  backend.advance(6 * 86_400_000 - 1);
  assertEqual([scores("wins", 0), scores("rating", 0)], [[2], [1000]]);
  backend.advance(1);
  assertEqual([scores("wins", 0), scores("wins", -1)], [[null], [2]]);
});
