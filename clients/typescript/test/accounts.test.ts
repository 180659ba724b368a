// Tests that a guest's account survives several tabs, reloads and late answers.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Rookery, RookeryError } from "../src/index.js";
import { Browser, FakeStorage, PLACE, watch } from "./window.js";

function errorsOf(game: Rookery): RookeryError[] {
  const errors: RookeryError[] = [];
  game.on("error", (error) => errors.push(error));
  return errors;
}

for (const locks of ["with", "without"]) {
  test(`two tabs stay one guest through renewals of the tokens, ${locks} Web Locks`, async () => {
    const browser = new Browser();
    if (locks === "without") browser.locks = undefined;
    const [one, two] = [await browser.guest({ keep: "browser" }), await browser.guest({ keep: "browser" })];
    two.close();
    for (let renewal = 0; renewal < 3; renewal++) {
      browser.cluster.expire();
      await browser.clock.pass(60_000);
    }
    two.connect();
    await browser.clock.pass(61_000);
    browser.cluster.expire();
    await browser.clock.pass(5000);
    assert.deepEqual([one.player, two.player, one.link, two.link], ["guest-1", "guest-1", "online", "online"]);
    assert.deepEqual([browser.cluster.reuses, browser.cluster.guests], [0, 1]);
  });

  test(`two tabs that open at once are one guest, ${locks} Web Locks`, async () => {
    const browser = new Browser();
    if (locks === "without") browser.locks = undefined;
    const tabs = [browser.client({ keep: "browser" }), browser.client({ keep: "browser" })];
    await browser.done(Promise.all(tabs.map((tab) => tab.guest())));
    for (const tab of tabs) assert.equal(tab.player, browser.localStorage.player);
  });
}

test("a claim that is refused keeps the tokens that were renewed for it", async () => {
  const browser = new Browser();
  const game = await browser.guest({ keep: "browser" });
  game.close();
  browser.cluster.expire();
  assert.equal(await browser.outcome(game.claim("taken", "correct horse")), "name.taken");
  await browser.clock.pass(60_000);
  browser.cluster.expire();
  assert.equal((await browser.guest({ keep: "browser" })).player, "guest-1");
});

test("a renewal that is under way when the client closes is stored", async () => {
  const browser = new Browser();
  const game = await browser.guest({ keep: "browser" });
  browser.cluster.expire();
  while (!browser.cluster.urls.at(-1)?.endsWith("refresh")) await browser.clock.pass(0.5);
  const other = watch(game.token(() => "of another issuer"));
  await browser.clock.pass(100);
  game.close();
  await browser.clock.pass(60_000);
  browser.cluster.expire();
  assert.deepEqual([other.is, (await browser.guest({ keep: "browser" })).player], ["done", "guest-1"]);
});

test("StrictMode's two clients in one tab are one guest, also after a reload", async () => {
  const [browser, storage] = [new Browser(), new FakeStorage()];
  for (const load of ["first", "second"]) {
    const { Rookery } = browser.window(storage);
    const games = [new Rookery(PLACE, { keep: "tab" }), new Rookery(PLACE, { keep: "tab" })];
    await browser.done(Promise.all(games.map((game) => game.guest())));
    assert.deepEqual([...games.map((game) => game.player), storage.player], ["guest-1", "guest-1", "guest-1"], load);
    for (const game of games) game.close();
  }
});

test("StrictMode's guest, close, guest makes one guest, and both calls resolve", async () => {
  const browser = new Browser();
  const game = browser.client({ keep: "tab" });
  const first = game.guest();
  game.close();
  await browser.done(Promise.all([first, game.guest()]));
  assert.deepEqual([game.link, browser.cluster.guests], ["online", 1]);
});

test("a page that may not use Web Locks keeps its guest", async () => {
  const [browser, storage] = [new Browser(), new FakeStorage()];
  browser.locks = { request: () => Promise.reject(new DOMException("denied", "SecurityError")) };
  (await browser.guest({ keep: "tab" }, storage)).close();
  assert.equal((await browser.guest({ keep: "tab" }, storage)).player, "guest-1");
});

test("a duplicated tab becomes a new guest and says so, and the first tab plays on", async () => {
  const [browser, storage] = [new Browser(), new FakeStorage()];
  const first = await browser.guest({ keep: "tab" }, storage);
  const copy = browser.client({ keep: "tab" }, new FakeStorage(storage));
  const errors = errorsOf(copy);
  await browser.done(copy.guest());
  assert.deepEqual([first.player, first.link, copy.player], ["guest-1", "online", "guest-2"]);
  assert.deepEqual(errors[0]?.details, { previous: "guest-1", player: "guest-2", why: "in_use" });
  await browser.guest({ keep: "tab" }, new FakeStorage(storage));
  assert.deepEqual(browser.warnings, []);
});

test("a late signed_out leaves the account that was stored since", async () => {
  const browser = new Browser();
  const [one, two] = [await browser.guest({ keep: "browser" }), await browser.guest({ keep: "browser" })];
  await browser.done(one.logout().then(() => one.guest()));
  assert.deepEqual([two.link, one.player, browser.localStorage.player], ["offline", "guest-2", "guest-2"]);
});

test("a tab that renews or signs out leaves another player's stored account", async () => {
  const browser = new Browser();
  const [guest, named] = [await browser.guest({ keep: "browser" }), browser.client({ keep: "browser" })];
  await browser.done(named.login("Zoe", "correct horse"));
  named.close();
  browser.cluster.expire();
  await browser.clock.pass(5000);
  assert.deepEqual([guest.player, guest.link, browser.localStorage.player], ["guest-1", "online", "Zoe"]);
  await browser.done(guest.logout());
  assert.equal(browser.localStorage.player, "Zoe");
});

test("a stored guest who is gone is replaced at sign-in, with an error event or a warning", async () => {
  const browser = new Browser();
  for (const hears of [true, false]) {
    (await browser.guest({ keep: "browser" })).close();
    const previous = browser.localStorage.player;
    for (const family of browser.cluster.families) family.isRevoked = true;
    const game = browser.client({ keep: "browser" });
    const errors = hears ? errorsOf(game) : [];
    await browser.done(game.guest());
    assert.deepEqual([game.link, browser.localStorage.player], ["online", game.player]);
    if (hears)
      assert.deepEqual([errors[0]?.code, errors[0]?.details], ["account_replaced", { previous, player: game.player, why: "gone" }]);
    assert.equal(browser.warnings.length, hears ? 0 : 1);
    game.close();
  }
});

test("a session whose guest is gone goes offline, and does not go on as another player", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  const codes: unknown[] = [];
  game.on("link", (_, why) => codes.push(why?.code));
  for (const family of browser.cluster.families) family.isRevoked = true;
  browser.cluster.cut();
  await browser.clock.pass(5000);
  assert.deepEqual([game.link, codes.at(-1), browser.cluster.guests], ["offline", "unauthenticated", 1]);
});

test("a renewal that is refused for another reason than the token keeps the guest", async () => {
  const browser = new Browser();
  (await browser.guest({ keep: "browser" })).close();
  browser.cluster.expire();
  const forbidden = { ok: false, status: 403, json: async () => ({ code: "forbidden", message: "not from here", details: {} }) };
  const game = await browser.guest({ keep: "browser", fetch: async () => forbidden as Response });
  assert.deepEqual([game.link, browser.localStorage.player], ["offline", "guest-1"]);
});

test("an account as the first release stored it opens", async () => {
  const browser = new Browser();
  browser.cluster.families.push({ player: "old", turn: 4, turnedAt: 0, isRevoked: false });
  const stored = '{"access_token":"0:-1","expires_in":3600,"player":"old","refresh_token":"0:4","name":"Ana","guest":{"name":"Ana"}}';
  browser.localStorage.set("rookery:http://play.test", stored);
  const game = new (browser.window().Rookery)("ws://Play.test:80/v1/ws", { keep: "browser" });
  await browser.done(game.guest());
  assert.deepEqual([game.player, game.name, game.link], ["old", "Ana", "online"]);
});

test("a storage that is full or damaged does not keep the player from playing", async () => {
  const browser = new Browser();
  browser.localStorage.set(`rookery:${PLACE}`, "[1");
  const game = await browser.guest({ keep: "browser" });
  browser.localStorage.setItem = () => assert.fail("the quota is used up");
  for (let renewal = 0; renewal < 3; renewal++) {
    browser.cluster.expire();
    await browser.clock.pass(61_000);
  }
  assert.deepEqual([game.player, game.link, browser.cluster.reuses], ["guest-1", "online", 0]);
});
