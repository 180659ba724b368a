import assert from "node:assert/strict";
import { test } from "node:test";
import { Browser } from "./window.js";

const listing = (...ids: string[]) => ({ type: "match.listed", matches: ids.map((match) => ({ match })) });
const refusal = (code: string, details = {}) => ({ type: "error", code, message: code, details });

function watched() {
  const browser = new Browser();
  const game = browser.client();
  const shown: string[] = [];
  const filter = { module: "duel", label: { mode: "ffa" } };
  const stop = game.watchMatches(filter, (matches) => shown.push(matches.map(({ match }) => match).join()));
  filter.label.mode = "changed later";
  const polls = () => browser.cluster.heard.filter(({ type }) => type === "match.list");
  /** Advances time by `ms`, and returns how many times the client polled meanwhile. */
  const pass = async (ms: number) => {
    const before = polls().length;
    await browser.clock.pass(ms);
    return polls().length - before;
  };
  return { browser, cluster: browser.cluster, game, shown, stop, polls, pass };
}

test("a watcher reports changes only, through reconnects and sign-ins, until it is stopped", async () => {
  const { browser, cluster, game, shown, stop, polls, pass } = watched();
  await browser.done(game.guest());
  assert.deepEqual(polls()[0], { type: "match.list", id: polls()[0]?.id, module: "duel", label: { mode: "ffa" }, shared: true });
  assert.deepEqual([await pass(15_000), shown], [10, [""]]);
  cluster.listed = listing("a");
  await pass(1600);
  cluster.listed = listing("a", "b");
  cluster.expire();
  await pass(3000);
  game.close();
  cluster.listed = listing("b");
  await pass(100);
  assert.deepEqual([await pass(10_000), shown], [0, ["", "a", "a,b"]]);
  await browser.done(game.login("Zoe", "correct horse"));
  assert.equal(await pass(15_000), 10);
  cluster.listed = listing();
  cluster.cut();
  stop();
  assert.deepEqual([await pass(10_000), shown, browser.warnings], [0, ["", "a", "a,b", "b"], []]);
});

test("a watcher goes on after refusals, waits as long as it is told, and reports a lasting one once", async () => {
  const { browser, cluster, game, shown, pass } = watched();
  cluster.listed = refusal("unavailable");
  await browser.done(game.guest());
  cluster.listed = refusal("rate_limited", { retry_ms: 6000 });
  assert.deepEqual([await pass(10_000), browser.warnings], [2, []]);
  cluster.listed = refusal("bad_message");
  await pass(10_000);
  cluster.listed = listing("a");
  await pass(1600);
  assert.deepEqual([shown, browser.warnings], [["a"], ["Rookery: bad_message"]]);
});

test("a watcher that is stopped while its answer is under way shows nothing", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  game.watchMatches({}, () => assert.fail("it was stopped"))();
  assert.throws(() => game.watchMatches((() => {}) as never, undefined as never), TypeError);
  await browser.clock.pass(5000);
  assert.equal(browser.cluster.heard.filter(({ type }) => type === "match.list").length, 1);
});

test("mods are listed by pages, and a refusal is passed on", async () => {
  const browser = new Browser();
  const [game, { cluster }] = [browser.client(), browser];
  await browser.done(game.guest());
  cluster.listed = { type: "module.listed", modules: [{ module: "ana.ctf", players: 3 }], cursor: "b" };
  const { modules, cursor } = await browser.done(game.mods({ limit: 1, cursor: "a" }));
  assert.deepEqual([modules[0]?.module, modules[0]?.players, cursor], ["ana.ctf", 3, "b"]);
  const asked = cluster.heard.findLast(({ type }) => type === "module.list");
  assert.deepEqual([asked?.limit, asked?.cursor], [1, "a"]);
  cluster.listed = refusal("forbidden");
  await browser.done(assert.rejects(game.mods(), { code: "forbidden" }));
});
