// Tests how the session and its driver handle a restart of the whole server.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Conversation, JOINED } from "./conversation.js";
import { exportSessions } from "./transcript.js";
import { Browser, PLACE } from "./window.js";

exportSessions("restart", { sessionsMax: 4, stepsMax: 150 });

const DRAINING = { type: "session.going_away", reason: "draining", within_ms: 0, nodes: [] };
const PARKED = { type: "match.waiting", match: "m", why: "parked" };
const held = (n: number) => ({ resumed: true, matches: [{ match: "m", seat: 1, seq: 10, n, codec: "json" }] });
const numbers = (talk: Conversation) => talk.said.filter(({ type }) => type === "match.send").map(({ n }) => n);

/** Makes `attempts` connection attempts fail, and returns the longest backoff between two of them. */
function fail(talk: Conversation, attempts: number): number {
  const pauses = Array.from({ length: attempts }, () => {
    const before = talk.now;
    talk.cut();
    return talk.now - before;
  });
  return Math.max(...pauses);
}

/** Simulates the only node parking the match and shutting down. */
function stop(talk: Conversation): void {
  talk.heard = [];
  talk.push(PARKED);
  talk.push(DRAINING);
  talk.reconnect();
}

test("a stopped server is tried every two seconds, and then gets the inputs that it has not applied", () => {
  const talk = Conversation.seated();
  const [applied, lost] = [talk.send("applied"), talk.send("lost")];
  stop(talk);
  const later = talk.send("during the pause");
  assert.ok(fail(talk, 20) <= 2000);
  talk.open(held(1));
  assert.deepEqual(talk.heard, ["waiting", "retrying", "online", "waiting"]);
  assert.deepEqual(numbers(talk), [2, 3]);
  talk.push({ type: "match.ack", match: "m", n: 3, seq: 10 });
  for (const call of [applied, lost, later]) assert.equal(talk.results.get(call), "done");
  assert.ok(fail(talk, 10) > 4000, "a later outage is no restart");
  assert.deepEqual(talk.heard.slice(4), ["retrying"]);
});

test("a drain is a pause only when no other node takes the session", () => {
  for (const [reason, attempts, heard] of [
    ["rebalance", 9, ["retrying", "online"]],
    ["shutdown", 5, ["retrying", "waiting", "online", "waiting"]],
    ["draining", 4, ["retrying", "online"]],
    ["draining", 5, ["retrying", "waiting", "online", "waiting"]],
  ] as const) {
    const talk = Conversation.seated();
    talk.push({ ...DRAINING, reason, nodes: ["http://two.test", "http://three.test"] });
    talk.reconnect();
    fail(talk, attempts);
    talk.open(held(0));
    assert.deepEqual(talk.heard.slice(2), heard);
  }
});

test("a client that was still connecting when the node stopped learns of it from the close code", () => {
  const talk = Conversation.seated();
  talk.cut();
  talk.step({ type: "connected", socket: talk.socket });
  talk.cut(1001, "going_away");
  assert.ok(fail(talk, 10) <= 2000);
  assert.deepEqual(talk.heard.slice(2), ["retrying", "waiting"]);
});

test("a client that was away when the drain began learns of it from the refusal", () => {
  const talk = Conversation.seated();
  talk.push({ ...PARKED, why: "owner" });
  talk.cut();
  for (let attempt = 0; attempt < 4; attempt++) {
    talk.step({ type: "connected", socket: talk.socket });
    talk.refuse("session.open", "draining", { nodes: [] });
    talk.reconnect();
  }
  assert.deepEqual(talk.heard.slice(2), ["waiting", "retrying", "waiting"]);
});

test("the pause lasts through a renewal and until the match runs", () => {
  const talk = Conversation.seated();
  stop(talk);
  talk.send("during the pause");
  fail(talk, 4);
  talk.step({ type: "connected", socket: talk.socket });
  talk.refuse("session.open", "unauthenticated");
  talk.step({ type: "token", token: "new" });
  talk.open({ gone: [{ match: "m", why: "join_again" }] });
  talk.refuse("match.join", "unavailable");
  talk.pass(1000);
  assert.deepEqual(talk.heard, ["waiting", "retrying", "online"]);
  talk.answer("match.join", JOINED);
  assert.deepEqual([talk.heard.slice(3), numbers(talk)], [["seated", "waiting"], [1]]);
});

test("a match that has ended during the pause refuses the inputs that waited", () => {
  const talk = Conversation.seated();
  stop(talk);
  const input = talk.send("during the pause");
  fail(talk, 4);
  talk.open({ resumed: true, gone: [{ match: "m", why: "lost" }] });
  assert.deepEqual([talk.heard.at(-1), talk.results.get(input)], ["over: lost null", "match.closed"]);
});

test("a player learns why their match has failed during the pause, whatever its codec", () => {
  for (const codec of ["json", "binary"]) {
    const talk = new Conversation();
    talk.open();
    talk.ask({ type: "match.join", match: "m" });
    talk.answer("match.join", { ...JOINED, codec });
    stop(talk);
    talk.open({ resumed: true, gone: [{ match: "m", why: "failed" }] });
    talk.refuse("match.join", "match.closed", { status: "failed", reason: "parked_too_long" });
    assert.equal(talk.heard.at(-1), 'over: failed "parked_too_long"');
  }
});

test("a page opens three sockets in an hour's pause, also behind a proxy, and is back within three seconds", async () => {
  for (const hasProxy of [false, true]) {
    const browser = new Browser();
    const { cluster, clock } = browser;
    const proxy = (...request: Parameters<typeof cluster.fetch>) => cluster.fetch(...request).catch(() => ({ status: 502 }));
    const game = new (browser.window(undefined, hasProxy ? { fetch: proxy } : {}).Rookery)(PLACE);
    await browser.done(game.guest());
    const pauses: unknown[] = [];
    (await browser.done(game.join("m"))).on("waiting", (why) => pauses.push(why));
    cluster.hosts.set("play.test", "dead");
    cluster.urls.length = 0;
    for (const connection of cluster.connections) connection.send(DRAINING);
    await clock.pass(3_600_000);
    assert.equal(cluster.urls.filter((url) => url.startsWith("ws")).length, 3);
    cluster.expire();
    cluster.hosts.clear();
    await clock.pass(3000);
    assert.deepEqual([game.link, pauses], ["online", ["parked", null]]);
  }
});
