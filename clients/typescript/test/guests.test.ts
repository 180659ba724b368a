// Tests who a page is when it gives no option.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Options, Rookery } from "../src/index.js";
import { Browser, FakeStorage, PLACE } from "./window.js";

const LOCAL = "http://127.0.0.1:7700";

function open(browser: Browser, url = PLACE, tab = new FakeStorage(), globals = {}, options?: Options): Rookery {
  return new (browser.window(tab, { document: new EventTarget(), ...globals }).Rookery)(url, options);
}

async function visit(...page: Parameters<typeof open>): Promise<Rookery> {
  const game = open(...page);
  await page[0].done(game.guest("Ana"));
  return game;
}

test("a guest is the same player in a second tab and after all tabs were closed, until they log out", async () => {
  const browser = new Browser();
  const tabs = [await visit(browser), await visit(browser)];
  for (const tab of tabs) tab.close();
  const back = await visit(browser);
  assert.deepEqual([...tabs.map((tab) => tab.player), back.player], ["guest-1", "guest-1", "guest-1"]);
  await browser.done(back.logout());
  assert.equal((await visit(browser)).player, "guest-2");
});

test("with a server on this machine each open tab is another player, and stays that player", async () => {
  const [browser, one, two] = [new Browser(), new FakeStorage(), new FakeStorage()];
  const tabs = [open(browser, LOCAL, one), open(browser, LOCAL, two)];
  await browser.done(Promise.all(tabs.map((tab) => tab.guest())));
  const copy = await visit(browser, LOCAL, new FakeStorage(one));
  for (const tab of [...tabs, copy]) tab.close();
  const again = [await visit(browser, LOCAL, two), await visit(browser, LOCAL), await visit(browser, LOCAL)];
  const players = (all: Rookery[]) => all.map((tab) => tab.player);
  assert.deepEqual(players([...tabs, copy]), ["guest-1", "guest-2", "guest-3"]);
  assert.deepEqual(players(again), ["guest-2", "guest-1", "guest-3"]);
});

test("with a server on this machine a page's clients are several players, unless StrictMode has closed the first", async () => {
  const browser = new Browser();
  const { Rookery } = browser.window(undefined, { document: new EventTarget() });
  const [dropped, first, second] = [new Rookery(LOCAL), new Rookery(LOCAL), new Rookery(LOCAL)];
  dropped.guest().catch(() => {});
  dropped.close();
  await browser.done(Promise.all([first.guest(), second.guest()]));
  assert.deepEqual([first.player, second.player], ["guest-1", "guest-2"]);
  first.close();
  assert.equal((await visit(browser, LOCAL)).player, "guest-1");
});

test("the clients of a process without a page are several players, also if it has a storage", async () => {
  const browser = new Browser();
  assert.deepEqual([(await browser.guest()).player, (await browser.guest()).player, browser.localStorage.size], ["guest-1", "guest-2", 0]);
});

for (const options of [{}, { keep: "tab" }] as const) {
  test(`a page that is blocked for 1.2 s while it loads keeps its guest, with ${JSON.stringify(options)}`, async () => {
    const [browser, tab] = [new Browser(), new FakeStorage()];
    (await visit(browser, LOCAL, tab, {}, options)).close();
    await browser.clock.pass(100);
    // The page's timers that fall due meanwhile run before it hears that the lock was free.
    const unblocked = new Promise<void>((resolve) => browser.clock.setTimeout(resolve, 1200));
    Object.assign(browser.locks ?? {}, { answered: () => unblocked });
    assert.deepEqual([(await visit(browser, LOCAL, tab, {}, options)).player, browser.cluster.guests], ["guest-1", 1]);
  });
}

test("two games on one origin have a guest each", async () => {
  const browser = new Browser();
  const players = [];
  for (const url of [PLACE, "http://other.test", `${PLACE}/second`, PLACE]) players.push((await visit(browser, url)).player);
  assert.deepEqual(players, ["guest-1", "guest-2", "guest-3", "guest-1"]);
});

test("a frame of another site stores its guest, and no account with a password", async () => {
  const browser = new Browser();
  const portal = { top: Object.defineProperty({}, "location", { get: () => assert.fail("another origin") }) };
  const game = await visit(browser, PLACE, undefined, portal);
  await browser.done(game.login("Zoe", "correct horse"));
  browser.cluster.expire();
  await browser.clock.pass(5000);
  assert.deepEqual([game.player, game.link], ["Zoe", "online"]);
  assert.doesNotMatch([...browser.localStorage.values()].join(), /Zoe/);
  assert.equal((await visit(browser, PLACE, undefined, portal)).player, "guest-1");
});

test('the guests that `keep: "tab"` has stored are taken over', async () => {
  const [browser, one, two] = [new Browser(), new FakeStorage(), new FakeStorage()];
  for (const tab of [one, two]) (await browser.guest({ keep: "tab" }, tab)).close();
  const players = [];
  for (const tab of [one, two, new FakeStorage()]) players.push((await visit(browser, PLACE, tab)).player);
  assert.deepEqual(players, ["guest-1", "guest-2", "guest-1"]);
});

test("a storage that has become full keeps its guest", async () => {
  const browser = new Browser();
  const game = await visit(browser);
  browser.localStorage.setItem = () => assert.fail("the quota is used up");
  browser.cluster.expire();
  await browser.clock.pass(5000);
  await browser.done(game.login("Zoe", "correct horse"));
  assert.deepEqual([browser.localStorage.player, browser.warnings], ["guest-1", []]);
});

test("a guest who cannot be stored plays, and the page is told once", async () => {
  const browser = new Browser();
  const game = await visit(browser, LOCAL, undefined, { localStorage: undefined, sessionStorage: undefined });
  browser.cluster.expire();
  await browser.clock.pass(5000);
  assert.deepEqual([game.link, browser.warnings.length], ["online", 1]);
  assert.match(String(browser.warnings), /blocked or full/);
});

test("a guest comes back with their database, however often the server has started without it", async () => {
  const browser = new Browser();
  const { families } = browser.cluster;
  for (let start = 1; start <= 6; start++) {
    for (const family of families) family.isRevoked = true;
    const game = await visit(browser);
    assert.deepEqual([game.player, game.link], [`guest-${start}`, "online"]);
    game.close();
  }
  for (const family of families) family.isRevoked = family.player !== "guest-1";
  assert.deepEqual([(await visit(browser)).player, browser.localStorage.player], ["guest-1", "guest-1"]);
  assert.equal(JSON.parse(String(browser.localStorage.get(`rookery:${PLACE}`))).former.length, 3);
});
