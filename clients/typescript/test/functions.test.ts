// Tests calls of backend functions in the session's state machine. A call with an idempotency key is retried until the function has
// answered, and is applied once.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Clock } from "./cluster.js";
import { Conversation } from "./conversation.js";
import { exportSessions } from "./transcript.js";

exportSessions("functions", { sessionsMax: 3, stepsMax: 80 });

const CALL = "function.call";

function opened(): Conversation {
  const talk = new Conversation();
  talk.open();
  return talk;
}

const buy = (talk: Conversation, key: string) => talk.ask({ type: CALL, module: "shop", function: "buy", key, fresh: true });

/** Lets time pass until the call is sent, or for 5 s. Returns the time that has passed. */
function waitForRepeat(talk: Conversation): number {
  const before = talk.now;
  const has = (type: string) => talk.said.some((message) => message.type === type);
  talk.pass(5000, () => {
    while (has("session.ping")) talk.answer("session.ping", { type: "session.pong" });
    return has(CALL);
  });
  return talk.now - before;
}

test("under cut sockets and outages every call is answered once, and only its first attempt is fresh", () => {
  for (let seed = 0; seed < 200; seed++) {
    const { chance } = new Clock(seed);
    const talk = opened();
    const calls = new Map<string, number>();
    const seen = new Set<string>();
    for (let turn = 0; turn < 80; turn++) {
      const isRough = turn < 20;
      if (isRough && chance() < 0.5) calls.set(`k${turn}`, buy(talk, `k${turn}`));
      for (const { id = null, key, fresh } of talk.said.splice(0)) {
        if (!key) {
          talk.push({ type: "session.pong", id });
          continue;
        }
        assert.equal(talk.results.get(calls.get(key) as number), undefined, `seed ${seed}: ${key} is sent after its answer`);
        assert.equal(!!fresh, !seen.has(key), `seed ${seed}: ${key}`);
        seen.add(key);
        if (!isRough || chance() < 0.15) talk.push({ type: "function.result", id, data: key });
        else if (chance() < 0.5) talk.push({ type: "error", id, code: "unavailable", details: {} });
      }
      if (turn === 19 || (isRough && chance() < 0.3)) {
        talk.cut();
        talk.open();
      } else talk.pass(Math.floor(chance() * 500));
    }
    assert.deepEqual([...talk.results.values()], Array(calls.size).fill("done"), `seed ${seed}`);
  }
});

test("an unavailable node is asked less and less often, and then the outcome is unknown", () => {
  const talk = opened();
  const call = buy(talk, "k");
  talk.refuse(CALL, "unavailable", { retry_ms: 700 });
  const pauses = [];
  while (!talk.results.has(call)) {
    pauses.push(waitForRepeat(talk));
    talk.refuse(CALL, "unavailable");
  }
  assert.deepEqual(pauses.slice(0, 6), [700, 500, 1000, 2000, 4000, 4000]);
  assert.deepEqual([pauses.length, talk.results.get(call)], [13, "timeout"]);
});

test("only the function can say that a repeated call has not counted", () => {
  for (const [code, repeated] of [
    ["function.refused", "function.refused"],
    ["rate_limited", undefined],
    ["unknown_type", "connection_lost"],
  ] as const) {
    const talk = opened();
    const [one, two] = [buy(talk, "a"), buy(talk, "b")];
    talk.refuse(CALL, code);
    talk.cut();
    talk.open();
    talk.refuse(CALL, code);
    assert.deepEqual([talk.results.get(one), talk.results.get(two)], [code, repeated]);
  }
});

test("a key of the application may have been sent before, so a passing refusal is no answer", () => {
  const talk = opened();
  const own = (key: string) => talk.ask({ type: CALL, module: "shop", function: "buy", key, fresh: false });
  const [limited, misspelt] = [own("a"), own("b")];
  talk.refuse(CALL, "rate_limited", { retry_ms: 300 });
  talk.refuse(CALL, "module.not_found");
  assert.equal(waitForRepeat(talk), 300);
  talk.answer(CALL, { type: "function.result", data: 1 });
  assert.deepEqual([talk.results.get(limited), talk.results.get(misspelt)], ["done", "module.not_found"]);
});

test("an end whose commits are in doubt is also a push", () => {
  const talk = opened();
  const before = talk.heard.length;
  for (const commits of [undefined, "unconfirmed"]) talk.push({ type: "match.ended", match: "m", result: 1, commits });
  assert.deepEqual(talk.heard.slice(before), ["match.ended"]);
});

test("an unconfirmed result is named at each resume until it is settled, which is told once", () => {
  const talk = opened();
  const named = () => {
    talk.cut();
    return talk.open().resume.unconfirmed;
  };
  talk.push({ type: "match.ended", match: "m", result: 1, commits: "unconfirmed", receipt: 2 ** 47 });
  assert.deepEqual(named(), { m: 2 ** 47 });
  const before = talk.heard.length;
  for (const match of ["m", "m", "other"]) talk.push({ type: "match.settled", match, commits: "written" });
  assert.deepEqual(talk.heard.slice(before), ["match.settled"]);
  assert.equal(named(), undefined);
});

test("a call without a key, a new group and a cancelled call are not repeated", () => {
  const talk = opened();
  const cancelled = buy(talk, "k");
  talk.refuse(CALL, "unavailable");
  talk.step({ type: "cancel", call: cancelled });
  assert.equal(waitForRepeat(talk), 5000);
  for (const type of [CALL, "group.create"]) talk.ask({ type });
  talk.cut();
  talk.open();
  assert.deepEqual([[...talk.results.values()], talk.said], [["connection_lost", "connection_lost"], []]);
});

test("a session that the game's gate refuses stays offline, and one whose gate fails is tried again", () => {
  for (const [code, link, result] of [
    ["forbidden", "offline", "forbidden"],
    ["unavailable", "retrying", undefined],
  ] as const) {
    const talk = new Conversation();
    const call = buy(talk, "k");
    talk.step({ type: "connected", socket: talk.socket });
    talk.refuse("session.open", code, { reason: "banned" });
    assert.deepEqual([talk.heard.at(-1), talk.results.get(call)], [link, result]);
  }
});
