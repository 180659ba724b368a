// Tests a silent connection on a simulated network with delays. The session must soon leave a host that has vanished, and must stay with
// any other.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Conversation, JOINED } from "./conversation.js";
import { exportSessions } from "./transcript.js";

exportSessions("lookout", { sessionsMax: 3, stepsMax: 35 });

const [ONE, TWO, THREE] = ["http://one.test", "http://two.test", "http://three.test"];
const NEVER = Number.POSITIVE_INFINITY;

interface Network {
  /** Returns when the answer arrives to a ping that is sent at `now`. */
  pong(now: number): number;
  /** Returns when a socket to `url` opens, if it starts connecting at `now`. */
  opens(now: number, url: string): number;
  /** Returns when a timer really fires that is due at `dueAt`. */
  timer?(dueAt: number): number;
}

function seated(): Conversation {
  const talk = new Conversation();
  talk.open({ nodes: [ONE, TWO, THREE] });
  talk.ask({ type: "match.join", match: "m" });
  talk.answer("match.join", JOINED);
  return talk;
}

/** Runs the session for `ms`, or until it gives up its socket. Among simultaneous events, an answer on the old socket is handled last. */
function play(talk: Conversation, ms: number, network: Network): { leftAfter: number | null; pings: number; probes: number } {
  const since = talk.now;
  const pongs: number[] = [];
  const opening = new Map<string, number>();
  let [pings, probes] = [0, 0];
  while (talk.heard.at(-1) !== "retrying") {
    for (const _ of talk.said.splice(0).filter(({ type }) => type === "session.ping")) {
      pings += 1;
      pongs.push(Math.max(network.pong(talk.now), pongs.at(-1) ?? 0));
    }
    if (!talk.session.probes.length) opening.clear();
    for (const url of talk.session.probes.filter((url) => !opening.has(url))) {
      probes += 1;
      opening.set(url, network.opens(talk.now, url));
    }
    const wakeAt = (network.timer ?? ((at) => at))(Math.ceil(talk.session.nextWake()));
    const [url, opensAt] = [...opening].sort((a, b) => a[1] - b[1])[0] ?? ["", NEVER];
    talk.now = Math.max(talk.now, Math.min(wakeAt, opensAt, pongs[0] ?? NEVER));
    if (talk.now > since + ms) return { leftAfter: null, pings, probes };
    if (talk.now >= wakeAt) talk.step({ type: "wake" });
    else if (talk.now >= opensAt) {
      opening.set(url, NEVER);
      talk.step({ type: "reached", url });
    } else {
      pongs.shift();
      talk.push({ type: "session.pong", id: 0, now: 0 });
    }
  }
  return { leftAfter: talk.now - since, pings, probes };
}

/** Returns a network in which the session's node is gone, and only the URL `alive` reaches another node. */
const only = (alive: string): Network => ({ pong: () => NEVER, opens: (now, url) => (url === alive ? now + 100 : NEVER) });
const vanished: Network = { pong: () => NEVER, opens: (now, url) => (url === ONE ? NEVER : now + 100) };

test("a seated player leaves a vanished host within 4 s, and within 3 s of an input", () => {
  const quiet = seated();
  assert.ok((play(quiet, 20_000, vanished).leftAfter ?? NEVER) <= 4000);
  assert.notEqual(quiet.url, ONE);
  assert.deepEqual(quiet.session.probes, []);
  const busy = seated();
  busy.send("a");
  assert.ok((play(busy, 20_000, vanished).leftAfter ?? NEVER) <= 3000);
});

test("the session goes where a socket opened, also if that is the load balancer or the last of the nodes", () => {
  for (const alive of [ONE, TWO, THREE]) {
    const talk = seated();
    assert.ok((play(talk, 20_000, only(alive)).leftAfter ?? NEVER) <= 5500, alive);
    assert.equal(talk.url, alive);
  }
});

test("a session without a seat pings every 5 s, and leaves a vanished host within 7 s", () => {
  const talk = new Conversation();
  talk.open({ nodes: [ONE, TWO] });
  const healthy = play(talk, 60_000, { pong: (now) => now, opens: () => NEVER });
  assert.deepEqual(healthy, { leftAfter: null, pings: 12, probes: 0 });
  assert.ok((play(talk, 20_000, vanished).leftAfter ?? NEVER) <= 7000);
});

test("a slow link keeps its connection, and soon opens no more probes", () => {
  for (const trip of [600, 1500, 3000, 6000]) {
    const played = play(seated(), 600_000, { pong: (now) => now + trip, opens: (now) => now + 2 * trip });
    assert.equal(played.leftAfter, null, `${trip} ms`);
    assert.ok(played.probes <= 3, `${played.probes} probes at ${trip} ms`);
  }
});

test("a network that stalls, or a page that pauses, keeps its connection whenever it begins", () => {
  for (let from = 1000; from < 9000; from += 37) {
    const after = (ms: number) => (at: number) => (at >= from && at < from + ms ? from + ms : at);
    const stall = after(7000);
    const stalled = { pong: (now: number) => stall(now + 50), opens: (now: number) => stall(now + 100) };
    assert.equal(play(seated(), 60_000, stalled).leftAfter, null, `a stall from ${from}`);
    const pause = after(300_000);
    const paused = { pong: (now: number) => pause(now + 50), opens: (now: number) => pause(now + 100), timer: pause };
    assert.equal(play(seated(), 600_000, paused).leftAfter, null, `a pause from ${from}`);
  }
});

test("a tab whose timers are throttled keeps its connection", () => {
  for (const every of [1000, 60_000]) {
    const timer = (at: number) => Math.ceil(at / every) * every;
    const played = play(seated(), 3_600_000, { pong: (now) => now + 300, opens: (now) => now + 600, timer });
    assert.deepEqual([played.leftAfter, played.probes], [null, 0]);
  }
});

test("a frame that takes 8 s on every connection arrives after two moves", () => {
  const talk = seated();
  let moves = 0;
  for (; moves < 9; moves++) {
    const arrivesAt = talk.now + 8000;
    if (play(talk, 20_000, { pong: (now) => Math.max(now, arrivesAt), opens: (now) => now + 100 }).leftAfter === null) break;
    talk.open({ nodes: [ONE, TWO, THREE], resumed: true, matches: [{ match: "m", seat: 1, seq: 10, n: 0, codec: "json" }] });
  }
  assert.ok(moves <= 2, `${moves} moves`);
});
