// Signing in with a provider, and linking, with both minified bundles.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Browser, loadBackend } from "./window.js";

const { Backend } = loadBackend({});

test("a sign-in with a provider is kept like any other, without the provider's token", async () => {
  const browser = new Browser();
  const game = browser.client({ keep: "browser" });
  const result = await browser.done(game.signIn("discord", { code: "7", name: "Wished" }));
  assert.deepEqual(result, { created: true, providerToken: "theirs" });
  assert.deepEqual([game.player, game.name, game.link], ["discord-7", "Of the provider", "online"]);
  assert.ok(![...browser.localStorage.values()].join().includes("theirs"));
  const reloaded = browser.client({ keep: "browser" });
  assert.equal(await browser.done(reloaded.resume()), true);
  assert.equal(reloaded.player, "discord-7");
});

test("a guest links and unlinks with an access token that is renewed when it has expired, and is no guest any more", async () => {
  const browser = new Browser();
  const game = await browser.guest({ keep: "browser" });
  const { account } = new Backend(game);
  game.close();
  browser.cluster.expire();
  assert.deepEqual(await browser.done(account.link("discord", { code: "7" })), {
    credentials: [{ call: "link", provider: "discord", code: "7" }],
    providerToken: "7",
  });
  assert.deepEqual(await browser.done(account.linkDevice("phone")), [{ call: "link", device: "phone" }]);
  assert.deepEqual(await browser.done(account.unlink("steam")), [{ call: "unlink", provider: "steam" }]);
  assert.deepEqual(await browser.done(account.unlinkDevices()), [{ call: "unlink", devices: true }]);
  assert.deepEqual(await browser.done(account.credentials()), [{ call: "credentials" }]);
  assert.equal((await browser.guest({ keep: "browser" })).player, "guest-2");
  const reloaded = browser.client({ keep: "browser" });
  await browser.done(reloaded.resume());
  assert.equal(reloaded.player, "guest-1");
});

test("a link that is refused is not repeated", async () => {
  const browser = new Browser();
  const { account } = new Backend(await browser.guest());
  const before = browser.cluster.urls.length;
  assert.equal(await browser.outcome(account.link("google", { token: "forged" })), "unauthenticated");
  assert.equal(await browser.outcome(account.link("google", { token: "taken" })), "account.conflict");
  assert.equal(browser.cluster.urls.length, before + 2);
});

test("behind Discord's proxy everything goes to the mapped path", async () => {
  const browser = new Browser();
  const game = new (browser.window().Rookery)("http://play.test/game", { learnNodes: false });
  await browser.done(game.signIn("discord", { code: "7" }));
  await browser.done(new Backend(game).account.credentials());
  assert.equal(game.link, "online");
  const paths = browser.cluster.urls.map((url) => url.replace(/^\w+:/, ""));
  assert.deepEqual(paths, ["//play.test/game/v1/auth/provider", "//play.test/game/v1/ws", "//play.test/game/v1/auth/credentials"]);
});
