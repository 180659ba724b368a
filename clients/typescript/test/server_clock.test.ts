import assert from "node:assert/strict";
import { test } from "node:test";
import { Conversation } from "./conversation.js";
import { exportSessions } from "./transcript.js";
import { Browser, PLACE } from "./window.js";

exportSessions("clock", { sessionsMax: 2, stepsMax: 100 });

const EPOCH = 1_800_000_000_000;
const HOUR = 3_600_000;

const pings = (talk: Conversation) => talk.said.filter(({ type }) => type === "session.ping").length;
const errorOf = (talk: Conversation) => (talk.session.clock.offset ?? Number.NaN) - EPOCH;

/**
 * Answers a request that takes `upMs` to reach the node and `downMs` to return. The node's clock is `ahead` milliseconds ahead of the true
 * time.
 */
function answer(talk: Conversation, type: string, upMs: number, downMs: number, ahead = 0): void {
  const now = EPOCH + talk.now + upMs + ahead;
  talk.now += upMs + downMs;
  const opened = {
    type: "session.opened",
    nodes: [],
    resume_token: "r",
    matches: [],
    gone: [],
    heartbeat_ms: 15000,
    player: "p",
    node: "n",
  };
  talk.answer(type, { ...(type === "session.open" ? opened : { type: "session.pong" }), now });
}

function open(talk: Conversation, upMs: number, downMs: number, ahead = 0): Conversation {
  talk.step({ type: "connected", socket: talk.socket });
  answer(talk, "session.open", upMs, downMs, ahead);
  return talk;
}

test("the time is known when the session opens, and the fastest of three pings refines it", () => {
  const talk = open(new Conversation(), 380, 20);
  assert.deepEqual([errorOf(talk), pings(talk)], [180, 1]);
  answer(talk, "session.ping", 90, 20);
  answer(talk, "session.ping", 21, 20);
  answer(talk, "session.ping", 20, 300);
  assert.deepEqual([errorOf(talk), pings(talk)], [0, 0]);
});

test("a fast answer needs no ping behind it, and a node that tells no time is pinged at once", () => {
  assert.equal(pings(open(new Conversation(), 5, 5)), 0);
  const talk = new Conversation();
  talk.open({ now: undefined });
  assert.deepEqual([talk.session.clock.offset, pings(talk)], [undefined, 1]);
  answer(talk, "session.ping", 2, 2);
  assert.deepEqual([errorOf(talk), pings(talk)], [0, 0]);
});

test("a busy connection is pinged once a minute, and an old fast ping gives way to a new slower one", () => {
  const talk = open(new Conversation(), 5, 5);
  const errors = [];
  for (let second = 4; second <= 130; second += 4) {
    talk.pass(4000);
    talk.push({ type: "presence.changed", player: "b", online: true });
    if (!pings(talk)) continue;
    answer(talk, "session.ping", 40, 20);
    errors.push([second, errorOf(talk)]);
  }
  assert.deepEqual(errors, [
    [60, 0],
    [120, 10],
  ]);
});

test("a slow answer counts if it contradicts the time, after a sleep or on another node", () => {
  const talk = open(new Conversation(), 5, 5);
  talk.step({ type: "hint" });
  answer(talk, "session.ping", 100, 100, HOUR);
  assert.equal(errorOf(talk), HOUR);
  talk.cut();
  open(talk, 700, 100, HOUR - 200);
  assert.deepEqual([errorOf(talk), pings(talk)], [HOUR, 1]);
  answer(talk, "session.ping", 105, 105, HOUR - 400);
  assert.equal(errorOf(talk), HOUR - 400);
});

test("now is the server's time whatever the device's clock says, also after a sleep and a new sign-in", async () => {
  const browser = new Browser();
  const { clock, cluster } = browser;
  let device = 5 * HOUR;
  const game = new (browser.window(undefined, { Date: { now: () => clock.now + device } }).Rookery)(PLACE);
  const errors: number[] = [];
  const look = () => errors.push(Math.abs(game.now() - cluster.unixMs));
  assert.equal(game.now(), device);
  await browser.done(game.guest());
  game.on("link", look);
  for (const change of [HOUR, -24 * HOUR]) {
    device += change;
    look();
    await clock.pass(200);
    look();
  }
  // The monotonic clock stands still during a sleep. The socket survives this one.
  device += 20_000;
  cluster.epoch += 20_000;
  game.now();
  await clock.pass(200);
  look();
  await browser.done(game.login("Zoe", "correct horse"));
  assert.ok(errors.length === 8 && Math.max(...errors) < 25, `${errors}`);
});
