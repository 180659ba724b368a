// Tests the behaviour on a bad network that is specific to this client, with the minified bundles. The cases that all clients share are in
// tests/clients.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { WebSocket } from "ws";
import { Rookery } from "../src/index.js";
import { Browser, loadBackend } from "./window.js";

const { Backend } = loadBackend({});

/**
 * Returns a guest client whose account calls `answer` can intercept and answer instead of the node. Also returns the list of those calls.
 */
async function intercepted(browser: Browser, answer: (call: string) => [status: number, body: unknown] | false) {
  const calls: string[] = [];
  const fetch = async (url: string, request: Parameters<Browser["cluster"]["fetch"]>[1]) => {
    const call = String(url.split("/").at(-1));
    calls.push(call);
    const own = answer(call);
    return own ? { ok: own[0] < 300, status: own[0], json: async () => own[1] } : browser.cluster.fetch(url, request);
  };
  const game = await browser.guest({ keep: "browser", fetch: fetch as unknown as typeof globalThis.fetch });
  return { game, account: new Backend(game).account, calls };
}

test("a portal's JSON passes for no deletion, export, link or claim", async () => {
  const browser = new Browser();
  const { game, account } = await intercepted(browser, (call) => call !== "guest" && [200, { captive: true }]);
  const calls = [() => account.delete(), () => account.export(), () => account.link("steam", {}), () => game.claim("Ana", "a password")];
  for (const call of calls) assert.equal(await browser.outcome(call()), "network");
  assert.deepEqual([browser.localStorage.player, game.link], ["guest-1", "online"]);
});

test("a long wait after too many guesses is left to the player", async () => {
  const browser = new Browser();
  const refusal = { code: "rate_limited", message: "too many guesses", details: { retry_ms: 900_000 } };
  const { account, calls } = await intercepted(browser, (call) => call === "password" && [429, refusal]);
  assert.equal(await browser.outcome(account.changePassword("a guess", "a new password")), "rate_limited");
  assert.deepEqual(calls, ["guest", "password"]);
});

test("a session whose device was removed from its account does not go on as a new guest", async () => {
  const browser = new Browser();
  const game = browser.client({ keep: "browser" });
  const reasons: unknown[] = [];
  game.on("link", (_, why) => why && reasons.push(why.code));
  await browser.done(game.guest("Ana", { device: "phone" }));
  // The device is out of reach when the password is changed, so it hears nothing of that.
  for (const family of browser.cluster.families) family.isRevoked = true;
  for (const connection of browser.cluster.connections) connection.close(1006, "");
  await browser.done(Promise.resolve());
  assert.deepEqual([game.link, reasons, game.player, browser.localStorage.player], ["offline", ["unauthenticated"], "guest-1", "guest-1"]);
});

test("a guest who cannot come back by their device leaves another tab's account alone", async () => {
  for (const signIn of [(game: Rookery) => game.guest(), (game: Rookery) => game.login("Zoe", "correct horse")]) {
    const browser = new Browser();
    const [first, second] = [browser.client({ keep: "browser" }), browser.client({ keep: "browser" })];
    await browser.done(first.guest("Ana", { device: "phone" }));
    const connections = [...browser.cluster.connections];
    // The first tab is out of reach, so it hears nothing of the logout.
    browser.cluster.connections.clear();
    await browser.done(second.logout());
    await browser.done(signIn(second));
    for (const connection of connections) {
      browser.cluster.connections.add(connection);
      connection.close(1006, "");
    }
    await browser.done(Promise.resolve());
    assert.deepEqual([first.link, second.link, browser.localStorage.player], ["offline", "online", second.player]);
  }
});

test("a socket of the package `ws` has a User-Agent", async (t) => {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const game = new Rookery(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, { WebSocket });
  t.after(() => {
    game.close();
    server.close();
  });
  await game.token(() => "a token");
  const [request, socket] = await once(server, "upgrade");
  socket.destroy();
  assert.equal(request.headers["user-agent"], "rookery");
});
