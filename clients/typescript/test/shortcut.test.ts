// Tests how a session moves to the node that owns its matches.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Conversation } from "./conversation.js";
import { exportSessions } from "./transcript.js";

exportSessions("shortcut", { sessionsMax: 1, stepsMax: 40 });

const OWNER = "http://owner.test";
const CREATE = { type: "match.create", module: "x" };
const OPENED = {
  type: "session.opened",
  heartbeat_ms: 15000,
  now: 1000,
  nodes: [],
  gone: [],
  matches: [{ match: "m", seat: 1, n: 0, codec: "json" }],
};

const data = (seq: number) => ({ type: "match.data", match: "m", seq, at: 0, data: seq });
const kinds = (talk: Conversation) => talk.said.map(({ type }) => type);

/** Returns a seated session that has been told to move to its match's owner, and its first socket. `talk.socket` is the second socket. */
function offered(): [Conversation, number] {
  const talk = Conversation.seated();
  const first = talk.socket;
  talk.push({ type: "session.going_away", reason: "direct", within_ms: 0, nodes: [OWNER] });
  assert.equal(talk.url, OWNER);
  talk.heard = [];
  talk.closed = [];
  return [talk, first];
}

for (const closesFirst of [false, true]) {
  test(`the first socket carries the match until the owner ${closesFirst ? "has the seat" : "has opened the session"}`, () => {
    const [talk, first] = offered();
    talk.step({ type: "connected", socket: talk.socket });
    assert.equal(talk.said[0]?.via, OWNER);
    talk.send(1);
    talk.ask(CREATE);
    assert.deepEqual(kinds(talk), ["session.open", "match.send"]);
    talk.step({ type: "heard", socket: first, message: data(11) });
    if (closesFirst) talk.step({ type: "closed", socket: first, code: 1001, reason: "" });
    talk.answer("session.open", OPENED);
    talk.push(data(11));
    talk.push(data(12));
    assert.deepEqual(talk.heard, ["data 11", "online", "data 12"]);
    assert.deepEqual(kinds(talk), ["match.send", "match.send", "match.create"]);
  });
}

test("the move waits for the answers to requests", () => {
  const [talk, first] = offered();
  const call = talk.ask(CREATE);
  talk.step({ type: "connected", socket: talk.socket });
  assert.deepEqual(kinds(talk), ["match.create"]);
  talk.step({ type: "heard", socket: first, message: { type: "match.created", match: "n", id: talk.said[0]?.id ?? null } });
  assert.equal(talk.results.get(call), "done");
  assert.deepEqual(kinds(talk), ["match.create", "session.open"]);
});

for (const fault of ["unreachable", "closed", "refused", "silent"]) {
  test(`a move that fails leaves the session where it was: ${fault}`, () => {
    const [talk, first] = offered();
    if (fault !== "unreachable") {
      talk.step({ type: "connected", socket: talk.socket });
      talk.ask(CREATE);
    }
    if (fault === "closed") talk.step({ type: "closed", socket: talk.socket, code: 1006, reason: "" });
    if (fault === "refused") talk.refuse("session.open", "forbidden");
    for (let second = 0; second < 6; second++) {
      talk.now += 1000;
      talk.step({ type: "heard", socket: first, message: { type: "match.ack", match: "m", n: 0 } });
    }
    assert.deepEqual(talk.heard, []);
    assert.deepEqual(talk.closed, [talk.socket]);
    assert.equal(kinds(talk).includes("match.create"), fault !== "unreachable");
  });
}

test("a line of chat that both sockets carry is heard once", () => {
  const [talk, first] = offered();
  talk.step({ type: "connected", socket: talk.socket });
  const line = { type: "channel.message", channel: "room:a", message: 5 };
  talk.step({ type: "heard", socket: first, message: line });
  talk.answer("session.open", OPENED);
  talk.push({ type: "channel.joined", channel: "room:a", last: 4 });
  talk.push(line);
  assert.deepEqual(talk.heard, ["channel.message", "online", "channel.joined"]);
});
