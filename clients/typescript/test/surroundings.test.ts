// Tests the client under the conditions of real pages: values that cannot be sent, proxies, paths, old platforms and nodes that fail.

import assert from "node:assert/strict";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { reactive } from "@vue/reactivity";
import { socketsTo } from "./cluster.js";
import { Browser, FakeStorage, PLACE, watch } from "./window.js";

const sockets = (browser: Browser) => browser.cluster.urls.filter((url) => url.startsWith("ws"));

test("a value that cannot be sent rejects its own call, and the client goes on", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  const match = await browser.done(game.join("m"));
  const cycle: unknown[] = [];
  cycle.push(cycle);
  for (const bad of [{ gold: 10n }, cycle]) {
    const calls = [game.storage.put("c", "k", bad), game.quick("m", bad), game.queue("q", { bad }), game.create("m", { params: bad })];
    for (const outcome of calls.map(watch<unknown>)) {
      assert.deepEqual([await browser.outcome(game.ping()), outcome.is], ["done", "TypeError"]);
    }
    assert.equal(await browser.outcome(match.send(bad)), "TypeError");
  }
  assert.deepEqual([await browser.outcome(match.send(1)), sockets(browser).length], ["done", 1]);
});

test("a request that waits is sent as it was when it was made", async () => {
  const browser = new Browser();
  const game = browser.client();
  const value: { gold: unknown } = { gold: 1 };
  const put = game.guest().then(() => {
    const stored = game.storage.put("c", "k", value);
    value.gold = 10n;
    return stored;
  });
  await browser.done(put);
  assert.deepEqual(browser.cluster.heard.at(-1)?.value, { gold: 1 });
});

test("a socket that throws, and frames that make no sense, cost one connection each", async () => {
  const browser = new Browser();
  let throws = false;
  class Throwing extends socketsTo(browser.cluster) {
    override send(frame: string): void {
      if (!throws) return super.send(frame);
      throws = false;
      throw new Error("INVALID_STATE_ERR");
    }
  }
  const game = await browser.guest({ WebSocket: Throwing });
  const match = await browser.done(game.join("m"));
  throws = true;
  assert.equal(await browser.outcome(match.send(1)), "done");
  for (const frame of ["<html>", '{"type":"session.going_away","nodes":7}']) {
    for (const connection of browser.cluster.connections) connection.raw(frame);
    assert.equal(await browser.outcome(match.send(1)), "done", frame);
  }
  assert.deepEqual([sockets(browser).length, browser.warnings.length], [4, 3]);
});

test("every kind of bytes is sent as bytes, and bytes inside of a value are refused", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  const match = await browser.done(game.join("m"));
  const around = () => new Uint8Array([9, 9, 1, 2, 3, 4, 9, 9]).buffer;
  const shared = new SharedArrayBuffer(4);
  new Uint8Array(shared).set([1, 2, 3, 4]);
  const kinds = [
    Buffer.from([1, 2, 3, 4]),
    around().slice(2, 6),
    shared,
    new DataView(around(), 2, 4),
    new Uint16Array(around(), 2, 2),
    runInNewContext("new Uint8Array([1, 2, 3, 4])"),
    runInNewContext("new Uint8Array([1, 2, 3, 4]).buffer"),
  ];
  for (const bytes of kinds) {
    await browser.done(Promise.all([match.send(bytes), game.join("m", bytes)]));
    const [send, join] = browser.cluster.heard.filter(({ type }) => type !== "session.ping").slice(-2);
    assert.deepEqual([send?.data, join?.ctx], ["AQIDBA==", "AQIDBA=="], String(bytes));
    assert.equal(await browser.outcome(match.send({ inside: [bytes] })), "TypeError");
  }
  assert.equal(await browser.outcome(match.send(new Blob(["x"]))), "TypeError");
});

test("values above the node's frame limit are reported, and cost no connection", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  const codes = new Set<string>();
  game.on("error", ({ code }) => codes.add(code));
  const match = await browser.done(game.join("m"));
  const inputs = [];
  for (let frame = 0; frame < 100; frame++) {
    // 35,000 characters, and 70,000 bytes.
    match.latest("world", "é".repeat(35_000));
    match.latest("world", frame);
    inputs.push(watch(match.send(frame)));
    await browser.clock.pass(50);
  }
  const [large, small] = [watch(match.send("x".repeat(70_000))), watch(match.send("x".repeat(65_000)))];
  await browser.clock.pass(1000);
  assert.deepEqual([sockets(browser).length, [...codes]], [1, ["too_large"]]);
  assert.deepEqual([large.is, small.is, inputs.every(({ is }) => is === "done")], ["too_large", "done", true]);
});

test("objects work behind Vue's proxies, and behind one that wraps everything", async () => {
  const deep = <T extends object>(target: T): T =>
    new Proxy(target, {
      get(target, key, proxy) {
        const value = Reflect.get(target, key, proxy);
        return typeof value === "object" && value && !(value instanceof Map || value instanceof Set) ? deep(value) : value;
      },
    });
  for (const wrap of [reactive as unknown as typeof deep, deep]) {
    const browser = new Browser();
    const game = wrap(browser.client());
    await browser.done(game.guest("Ana"));
    const match = wrap(await browser.done(game.join("m", wrap({ team: 1 }))));
    const channel = wrap(await browser.done(game.channel("room:a")));
    const heard: unknown[] = [];
    match.on("data", (data) => heard.push(data));
    channel.on("message", ({ text }) => heard.push(text));
    await browser.done(Promise.all([match.send(wrap({ move: 1 })), channel.say("hi"), game.storage.put("c", "k", 1), game.party.leave()]));
    assert.deepEqual([game.player, game.url, match.state.get("name"), match.state.size], ["guest-1", PLACE, "m", 1]);
    assert.deepEqual(heard, ["welcome", { move: 1 }, "hi"]);
    await browser.done(Promise.all([match.leave(), channel.leave()]));
    game.close();
    assert.deepEqual([match.isOver, game.link], [true, "offline"]);
  }
});

test("a path in the URL is kept, in the addresses of other nodes too", async () => {
  const browser = new Browser();
  const { Rookery } = browser.window(undefined, { location: { href: "https://host/activity/index.html?x=1" } });
  const places = ["https://host/game/", " wss://host/game/v1/ws", "https://host/game/index.html?x=1", "/game"];
  for (const url of places) assert.equal(new Rookery(url).url, "https://host/game", url);
  assert.throws(() => new Rookery("host:7700"), /"host:7700" is not the URL of a server/);
  browser.cluster.nodes = ["https://other/two"];
  await browser.done(new Rookery("https://host/game").guest());
  browser.cluster.hosts.set("host", "dead");
  browser.cluster.cut();
  await browser.clock.pass(3000);
  const urls = ["https://host/game/v1/auth/guest", "wss://host/game/v1/ws", "wss://other/two/v1/ws"];
  assert.deepEqual([...new Set(browser.cluster.urls)], urls);
});

test("with learnNodes: false the client reaches nothing but its URL", async () => {
  const browser = new Browser();
  const { cluster } = browser;
  cluster.nodes = ["http://other.test"];
  const game = await browser.guest({ learnNodes: false });
  for (const state of ["draining", "dead"] as const) {
    cluster.hosts.set("play.test", state);
    for (const connection of cluster.connections) connection.send({ type: "session.going_away", nodes: cluster.nodes });
    await browser.clock.pass(10_000);
  }
  cluster.hosts.clear();
  await browser.clock.pass(10_000);
  assert.deepEqual([game.link, cluster.urls.filter((url) => !url.includes("play.test"))], ["online", []]);
});

test("among a draining node, dead ones and a healthy one the client finds the healthy one, in every order", async () => {
  for (const order of ["a b c", "a c b", "c a b", "a c", "c a", "b a play c"]) {
    const browser = new Browser();
    browser.cluster.nodes = order.split(" ").map((name) => `http://${name}.test`);
    browser.cluster.hosts.set("play.test", "draining").set("a.test", "dead").set("b.test", "dead");
    const game = await browser.guest();
    await browser.clock.pass(5000);
    assert.deepEqual([game.link, game.node], ["online", "c.test"], order);
  }
});

test("errors say whether to retry: as the server does, or else by their code", async () => {
  const { RookeryError } = new Browser().window();
  const retries = (code: string, said = {}) => new RookeryError({ code, message: "", details: {}, ...said }).retry;
  assert.deepEqual([retries("new.code", { retry: true }), retries("internal", { retry: false })], [true, false]);
  assert.deepEqual(
    ["unavailable", "network", "match.full", "new.code"].map((code) => retries(code)),
    [true, true, false, false],
  );
});

test("the client plays with the globals of iOS 15 and of React Native", async () => {
  // React Native's: a signal has no reason and no methods but those of events, and a URL has no parts.
  class OldController {
    readonly signal = Object.assign(new EventTarget(), { aborted: false });
    abort(): void {
      this.signal.aborted = true;
      this.signal.dispatchEvent(new Event("abort"));
    }
  }
  class OldUrl {
    readonly href: string;
    constructor(url: string) {
      this.href = `${url}/`;
    }
  }
  const browser = new Browser();
  browser.cluster.nodes = ["http://other.test"];
  const absent = { TextDecoder: undefined, structuredClone: undefined, navigator: {}, localStorage: undefined, sessionStorage: undefined };
  const { Rookery } = browser.window(new FakeStorage(), { ...absent, AbortController: OldController, AbortSignal: {}, URL: OldUrl });
  const game = new Rookery(PLACE, { keep: "tab" });
  const stop = new OldController();
  const options = { signal: stop.signal as AbortSignal };
  await browser.done(game.guest("Ana", options));
  const queue = watch(game.queue("duel", {}, options));
  const match = await browser.done(game.join("m", null, options));
  stop.abort();
  browser.cluster.hosts.set("play.test", "dead");
  browser.cluster.expire();
  assert.deepEqual([await browser.outcome(match.send("é")), queue.is, game.node], ["done", "aborted", "other.test"]);
});

test("a member hears that the party waits, and that it waits no more", async () => {
  const browser = new Browser();
  const game = await browser.guest();
  const heard: string[] = [];
  game.on("push", ({ type }) => heard.push(type));
  for (const push of [{ type: "queue.state", state: "waiting" }, { type: "queue.expired" }]) {
    for (const connection of browser.cluster.connections) connection.send({ ...push, ticket: "of the party" });
  }
  await browser.clock.pass(1000);
  assert.deepEqual(heard, ["queue.state", "queue.expired"]);
});
