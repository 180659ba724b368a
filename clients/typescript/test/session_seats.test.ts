// Tests more of the session's rules: binary payloads, joins and leaves, pauses, token renewals, and what the session no longer tracks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Conversation, JOINED } from "./conversation.js";
import { exportSessions } from "./transcript.js";

exportSessions("seats", { sessionsMax: 4, stepsMax: 150 });

const HELD = { resumed: true, matches: [{ match: "m", seat: 1, seq: 10, n: 0, codec: "json" }] };
const LEFT = { type: "match.left", match: "m" };
const kinds = (talk: Conversation) => talk.said.map(({ type }) => type);
const numbers = (talk: Conversation) => talk.said.filter(({ type }) => type === "match.send").map(({ n }) => n);

function opened(): Conversation {
  const talk = new Conversation();
  talk.open();
  return talk;
}

/** Advances time by `ms`, and answers the connection's pings meanwhile. */
function idle(talk: Conversation, ms: number): void {
  talk.pass(ms, () => {
    while (kinds(talk).includes("session.ping")) talk.answer("session.ping", { type: "session.pong", now: 0 });
    return false;
  });
}

test("payloads are read by the match's codec, from either encoding", () => {
  for (const [codec, payloads, heard] of [
    ["binary", ["AQL/", Uint8Array.of(1, 2, 255)], "data 1,2,255"],
    ["json", ["é", new TextEncoder().encode('"é"')], "data é"],
  ] as const) {
    const talk = opened();
    talk.ask({ type: "match.join", match: "m" });
    talk.answer("match.join", { ...JOINED, codec });
    for (const [index, data] of payloads.entries()) talk.push({ type: "match.data", match: "m", seq: 11 + index, at: 5, data });
    assert.deepEqual(talk.heard.slice(2), [heard, heard]);
    talk.send(codec === "binary" ? Uint8Array.of(0, 128) : { a: [1.5, null] });
    talk.push({ type: "match.ended", match: "m", seq: 13, result: payloads[1] });
  }
});

test("a change of the players is told once", () => {
  const talk = Conversation.seated();
  const joined = [{ seat: 2, player: "b", name: "Ben", role: "player" }];
  const change = { type: "match.players", match: "m", seq: 11, joined, left: [{ seat: 3, reason: "left" }], away: [4], back: [5] };
  for (const push of [change, change, { type: "match.reset", match: "m", seq: 20, n: 0, players: joined }]) talk.push(push);
  assert.deepEqual(talk.heard.slice(2), ["players", "reset"]);
});

test("a transfer keeps the role and the context for later joins, and neither the password nor open inputs", () => {
  const talk = opened();
  talk.ask({ type: "match.join", match: "m", role: "spectator", ctx: { skin: 1 }, password: "secret" });
  talk.answer("match.join", JOINED);
  talk.push({ type: "match.kicked", match: "m", seq: 11, reason: "restored" });
  assert.deepEqual(talk.answer("match.join", JOINED).ctx, { skin: 1 });
  const call = talk.send("a");
  talk.push({ ...JOINED, type: "match.moved", to: "other", seat: 4, seq: 2 });
  assert.equal(talk.results.get(call), "connection_lost");
  talk.cut();
  talk.open();
  const { match, role, ctx, password } = talk.refuse("match.join", "match.full");
  assert.deepEqual([match, role, ctx, password], ["other", "spectator", { skin: 1 }, undefined]);
  assert.match(talk.heard.at(-1) ?? "", /^over: refused/);
});

test("a transfer to a match of another codec drops the context", () => {
  const talk = opened();
  talk.ask({ type: "match.join", match: "m", ctx: { skin: 1 } });
  talk.answer("match.join", JOINED);
  talk.push({ ...JOINED, type: "match.moved", to: "other", codec: "binary" });
  talk.cut();
  talk.open();
  assert.equal(talk.answer("match.join", { ...JOINED, match: "other", codec: "binary" }).ctx, undefined);
});

test("a rejoin waits for its world, and has moved if another zone answers", () => {
  const talk = opened();
  talk.ask({ type: "world.enter", world: "w", ctx: { character: 2 } });
  talk.answer("world.enter", JOINED);
  talk.cut();
  talk.open({ resumed: true, gone: [{ match: "m", why: "join_again" }] });
  talk.heard = [];
  for (const code of ["unavailable", "world.not_online"]) {
    talk.refuse("match.join", code);
    idle(talk, 1000);
  }
  assert.deepEqual(talk.answer("match.join", { ...JOINED, match: "cave", seat: 4, seq: 2, rejoined: true }).ctx, { character: 2 });
  talk.send("a");
  assert.deepEqual([talk.heard, talk.said.at(-1)?.match], [["moved"], "cave"]);
});

test("a rejoin follows a player who has moved once more, but only after a transfer", () => {
  const talk = Conversation.seated();
  talk.cut();
  talk.open({ resumed: true, gone: [{ match: "m", why: "moved", to: "cave" }] });
  assert.equal(talk.refuse("match.join", "match.too_many", { match: "lake" }).match, "cave");
  assert.equal(talk.answer("match.join", { ...JOINED, match: "lake" }).match, "lake");
  assert.equal(talk.heard.at(-1), "moved");
  talk.cut();
  talk.open();
  talk.refuse("match.join", "match.too_many", { match: "cave" });
  assert.match(talk.heard.at(-1) ?? "", /^over: refused/);
});

test("the wait for a transfer lasts until the move, whatever the old match still sends", () => {
  const talk = Conversation.seated();
  talk.send("door");
  talk.push({ type: "match.waiting", match: "m", why: "transfer" });
  talk.push({ type: "match.ack", match: "m", n: 1 });
  talk.push({ type: "match.data", match: "m", seq: 11, at: 5, data: "bye" });
  assert.deepEqual(talk.heard.slice(2), ["waiting", "data bye"]);
  talk.push({ ...JOINED, type: "match.moved", to: "cave" });
  assert.deepEqual(talk.heard.slice(4), ["waiting", "moved"]);
});

test("the application hears of a refused transfer, and the seat stays", () => {
  const talk = Conversation.seated();
  talk.push({ type: "error", code: "match.refused", message: "refused", details: { match: "m", reason: "the cave is full" } });
  talk.send("a");
  assert.deepEqual([talk.heard.slice(2), numbers(talk)], [["error"], [1]]);
});

test("a lost match takes no more inputs, and needs no leave", () => {
  const talk = Conversation.seated();
  talk.push({ type: "match.lost", match: "m" });
  talk.step({ type: "leave", seat: talk.seat, call: 100 });
  assert.deepEqual([talk.results.get(talk.send("a")), talk.results.get(100), talk.said], ["match.closed", "done", []]);
});

test("of two joins of one match the last leave gives up the seat", () => {
  const talk = Conversation.seated();
  const value = { type: "match.data", match: "m", key: "k", seq: 9, at: 0, data: 1 };
  talk.push(value);
  talk.ask({ type: "match.join", match: "m" });
  talk.answer("match.join", { ...JOINED, rejoined: true });
  talk.push(value);
  talk.answer("session.ping", { type: "session.pong", now: 0 });
  assert.deepEqual(talk.heard.slice(2), ["value k: 1", "seated", "value k: 1"]);
  talk.step({ type: "leave", seat: talk.seat, call: 100 });
  assert.deepEqual(kinds(talk), []);
  talk.step({ type: "leave", seat: talk.seat, call: 101 });
  assert.deepEqual(kinds(talk), ["match.leave"]);
});

test("a join waits for a leave, which is repeated after a pause and on the next connection", () => {
  const talk = Conversation.seated();
  talk.step({ type: "leave", seat: talk.seat, call: 100 });
  talk.ask({ type: "match.quick", module: "x" });
  talk.refuse("match.leave", "rate_limited", { retry_ms: 300 });
  assert.deepEqual(kinds(talk), []);
  talk.pass(300);
  assert.deepEqual(kinds(talk), ["match.leave"]);
  talk.cut();
  talk.open(HELD);
  talk.answer("match.leave", LEFT);
  assert.deepEqual([talk.results.get(100), kinds(talk)], ["done", ["match.quick"]]);
});

test("a leave that is refused keeps the seat", () => {
  const talk = Conversation.seated();
  talk.step({ type: "leave", seat: talk.seat, call: 100 });
  talk.send("a");
  talk.refuse("match.leave", "unavailable");
  assert.deepEqual([talk.results.get(100), numbers(talk)], ["unavailable", [1]]);
});

const DETACHED = { type: "match.detached", match: "m" };

function detach(talk = Conversation.seated()): Conversation {
  talk.step({ type: "leave", seat: talk.seat, call: 100, detach: true });
  return talk;
}

test("a detach stays one after a pause and on the next connection, and a later join goes on with the seat's numbers", () => {
  const talk = detach();
  talk.ask({ type: "match.join", match: "m" });
  talk.refuse("match.detach", "rate_limited", { retry_ms: 300 });
  assert.deepEqual(kinds(talk), []);
  talk.pass(300);
  assert.deepEqual(kinds(talk), ["match.detach"]);
  talk.cut();
  talk.open(HELD);
  talk.answer("match.detach", DETACHED);
  assert.deepEqual([talk.results.get(100), talk.heard.at(-1), kinds(talk)], ["done", "over: left null", ["match.join"]]);
  talk.answer("match.join", { ...JOINED, n: 7, rejoined: true });
  talk.send("a");
  assert.deepEqual(numbers(talk), [8]);
});

test("a detach without a connection does not join again", () => {
  const talk = Conversation.seated();
  talk.cut();
  detach(talk).open();
  assert.deepEqual([talk.results.get(100), kinds(talk)], ["done", []]);
  talk.cut();
  assert.deepEqual(talk.open().resume.matches, {});
});

test("a detach waits for the inputs before it, for 5 s at most, and goes before the end of the session", () => {
  const ends = [
    (talk: Conversation) => talk.push({ type: "match.ack", match: "m", n: 1 }),
    (talk: Conversation) => talk.pass(5000, () => kinds(talk).includes("match.detach")),
    (talk: Conversation) => talk.step({ type: "stop" }),
  ];
  for (const end of ends) {
    const talk = Conversation.seated();
    talk.send("a");
    assert.deepEqual(kinds(detach(talk)), ["match.send"]);
    end(talk);
    assert.equal(kinds(talk).filter((kind) => kind !== "session.ping")[1], "match.detach");
  }
});

test("a detach that the node refuses keeps the match, which can still be left", () => {
  const talk = detach();
  talk.refuse("match.detach", "forbidden");
  talk.send("a");
  assert.deepEqual([talk.results.get(100), kinds(talk)], ["forbidden", ["match.send"]]);
  talk.step({ type: "leave", seat: talk.seat, call: 101 });
  assert.deepEqual(kinds(talk), ["match.send", "match.leave"]);
});

test("an aborted join keeps only a lasting seat that the player had before", () => {
  for (const seat of [{ rejoined: true, lasting: true }, { rejoined: true }, { lasting: true }, {}]) {
    const talk = opened();
    talk.step({ type: "cancel", call: talk.ask({ type: "match.join", match: "m" }) });
    talk.answer("match.join", { ...JOINED, ...seat });
    assert.deepEqual(kinds(talk), ["match.abort", seat.rejoined && seat.lasting ? "match.detach" : "match.leave"]);
  }
});

test("at most 128 inputs are under way", () => {
  const talk = Conversation.seated();
  for (let input = 1; input <= 130; input++) talk.send(0);
  assert.equal(numbers(talk).at(-1), 128);
  talk.push({ type: "match.ack", match: "m", n: 1 });
  assert.equal(numbers(talk).at(-1), 129);
});

test("an input without an answer is sent again after 10 s, and one that met an outage after 1 s", () => {
  const talk = Conversation.seated();
  talk.send("a");
  idle(talk, 9999);
  assert.deepEqual(numbers(talk), [1]);
  idle(talk, 1);
  assert.deepEqual(numbers(talk), [1, 1]);
  talk.refuse("match.send", "unavailable");
  idle(talk, 1000);
  assert.deepEqual(numbers(talk), [1, 1]);
});

test("a newest value waits for the rate, and the application hears when it cannot be sent", () => {
  const talk = Conversation.seated();
  talk.step({ type: "latest", seat: talk.seat, name: "steer", data: 1 });
  talk.refuse("match.send", "rate_limited", { retry_ms: 100 });
  talk.step({ type: "latest", seat: talk.seat, name: "steer", data: 2 });
  talk.pass(100);
  assert.equal(talk.refuse("match.send", "bad_message").data, 2);
  assert.deepEqual([talk.heard.at(-1), talk.said], ["error", []]);
});

test("a frame that is too large is refused, whether the driver or the server finds it out", () => {
  const talk = Conversation.seated();
  talk.cut();
  talk.open({ ...HELD, frame_max: 1024 });
  const request = talk.ask({ type: "storage.put", collection: "c", key: "k", value: "v" });
  talk.step({ type: "too_large", id: talk.said[0]?.id ?? 0 });
  const [small, large] = [talk.send("a"), talk.send("a".repeat(1100))];
  talk.cut(1009);
  assert.deepEqual(
    [request, small, large].map((call) => talk.results.get(call)),
    ["too_large", undefined, "too_large"],
  );
});

test("requests that must not happen twice are not repeated", () => {
  const talk = opened();
  for (const type of ["match.create", "storage.put", "storage.delete", "party.leave", "party.kick", "storage.get"]) talk.ask({ type });
  talk.cut();
  talk.open();
  assert.deepEqual([kinds(talk), [...talk.results.values()]], [["storage.get"], Array(5).fill("connection_lost")]);
});

test("after a sleep an answer has 5 s more", () => {
  const talk = opened();
  const call = talk.ask({ type: "match.list" });
  talk.now += 60_000;
  talk.step({ type: "wake" });
  idle(talk, 4999);
  assert.equal(talk.results.get(call), undefined);
  idle(talk, 1);
  assert.equal(talk.results.get(call), "timeout");
});

test("channels, watches and tickets that have ended are not asked for again", () => {
  const talk = opened();
  for (const channel of ["room:a", "room:b", "room:c", "room:d"]) {
    talk.ask({ type: "channel.join", channel, since: 2 });
    talk.answer("channel.join", { type: "channel.joined", channel, last: 4, members: [] });
  }
  talk.ask({ type: "channel.leave", channel: "room:a" });
  talk.answer("channel.leave", { type: "channel.left", channel: "room:a" });
  talk.push({ type: "channel.left", channel: "room:b" });
  talk.push({ type: "error", code: "forbidden", message: "", details: { channel: "room:c" } });
  talk.ask({ type: "presence.watch", players: ["b"] });
  talk.answer("presence.watch", { type: "presence.state", players: [{ player: "b", online: true, status: null }] });
  talk.ask({ type: "presence.unwatch", players: ["b"] });
  talk.answer("presence.unwatch", { type: "presence.state", players: [] });
  for (const ticket of ["t", "u"]) {
    talk.ask({ type: "queue.join", queue: ticket });
    talk.answer("queue.join", { type: "queue.joined", ticket });
  }
  talk.ask({ type: "queue.leave", ticket: "t" });
  talk.answer("queue.leave", { type: "queue.left", ticket: "t" });
  talk.push({ type: "queue.matched", ticket: "u", match: "m" });
  talk.cut();
  assert.deepEqual([talk.open().resume.channels, kinds(talk)], [{ "room:d": 2 }, []]);
});

test("a renewal that fails is tried again, until the account is gone", () => {
  const talk = new Conversation(["http://two.test"]);
  const call = talk.ask({ type: "match.list" });
  const refuseToken = () => {
    talk.step({ type: "connected", socket: talk.socket });
    talk.refuse("session.open", "unauthenticated");
  };
  refuseToken();
  talk.step({ type: "token", token: null });
  talk.reconnect();
  refuseToken();
  talk.pass(20_000);
  talk.reconnect();
  refuseToken();
  talk.step({ type: "signed_out", refusal: { code: "unauthenticated", message: "", details: {} } });
  assert.deepEqual([talk.renewals, talk.heard.at(-1), talk.results.get(call)], [3, "offline", "unauthenticated"]);
});

test("the next attempt waits as long as a rate asks, unless the network changes", () => {
  const talk = new Conversation();
  talk.step({ type: "connected", socket: talk.socket });
  talk.refuse("session.open", "rate_limited", { retry_ms: 5000 });
  assert.equal(talk.session.nextWake(), talk.now + 5000);
  talk.step({ type: "hint" });
  assert.equal(talk.session.nextWake(), talk.now + 6000);
  talk.step({ type: "hint" });
  assert.equal(talk.session.nextWake(), talk.now + 3000);
});

test("when the node that a probe reached fails after all, the others come before the silent one", () => {
  const talk = new Conversation(["http://two.test"]);
  talk.cut();
  talk.open({ nodes: ["http://two.test", "http://three.test"] });
  talk.pass(20_000, () => talk.session.probes.length > 0);
  talk.step({ type: "reached", url: "http://three.test" });
  talk.reconnect();
  assert.equal(talk.url, "http://three.test");
  talk.cut();
  assert.equal(talk.url, "http://one.test");
});

test("the only known node drains, and names another", () => {
  const talk = new Conversation([]);
  talk.step({ type: "connected", socket: talk.socket });
  talk.refuse("session.open", "draining", { nodes: ["http://two.test"] });
  talk.reconnect();
  assert.equal(talk.url, "http://two.test");
});

test("a leave holds back only the joins that may concern its match", () => {
  const [own, other] = ["a", "b"].map((last) => last.padStart(26, "0"));
  const talk = opened();
  talk.ask({ type: "match.join", match: own });
  talk.answer("match.join", { ...JOINED, match: own });
  talk.step({ type: "leave", seat: talk.seat, call: 100 });
  talk.ask({ type: "storage.get", collection: "c", key: "k" });
  for (const match of [own, "a name", other]) talk.ask({ type: "match.join", match });
  const joins = () => talk.said.filter(({ type }) => type === "match.join").map(({ match }) => match);
  assert.deepEqual([kinds(talk).includes("storage.get"), joins()], [true, [other]]);
  talk.answer("match.leave", { ...LEFT, match: own });
  assert.deepEqual(joins(), [other, own, "a name"]);
});

test("a request that is cancelled before it has left is never sent, and the seat of one that has left is given up", () => {
  const talk = new Conversation();
  talk.step({ type: "cancel", call: talk.ask({ type: "match.join", match: "early" }) });
  talk.open();
  assert.deepEqual(kinds(talk), []);
  talk.step({ type: "cancel", call: talk.ask({ type: "match.join", match: "m" }) });
  talk.answer("match.join", JOINED);
  assert.deepEqual(kinds(talk), ["match.abort", "match.leave"]);
});

test("when a proxy closes the socket for a frame's size, the largest request is refused", () => {
  const talk = opened();
  const calls = [10, 3000, 3000, 20].map((size) => talk.ask({ type: "presence.set", status: "x".repeat(size) }));
  talk.cut(1009);
  assert.deepEqual(
    calls.map((call) => talk.results.get(call)),
    [undefined, "too_large", undefined, undefined],
  );
});

test("a join that is aborted is taken back at the node, and is sent again if it was asked for meanwhile", () => {
  const talk = opened();
  const quick = { type: "match.quick", module: "x" };
  talk.step({ type: "cancel", call: talk.ask(quick) });
  const again = talk.ask(quick);
  const { request } = talk.answer("match.abort", { type: "match.aborting" });
  assert.equal(talk.refuse("match.quick", "aborted").id, request);
  assert.deepEqual([kinds(talk), talk.results.has(again)], [["match.quick"], false]);
  talk.step({ type: "cancel", call: again });
  talk.refuse("match.quick", "aborted");
  assert.deepEqual(kinds(talk), ["match.abort"]);
});

test("after the grace period the seat joins again with its password, and is reset once", () => {
  const talk = opened();
  talk.ask({ type: "match.join", match: "m", password: "secret" });
  talk.answer("match.join", JOINED);
  talk.cut();
  talk.open({ resumed: true, gone: [{ match: "m", why: "join_again" }] });
  talk.heard = [];
  assert.equal(talk.answer("match.join", { ...JOINED, seat: 2, seq: 20 }).password, "secret");
  talk.push({ type: "match.reset", match: "m", seq: 20, n: 0 });
  assert.deepEqual(talk.heard, ["seated", "reset"]);
  talk.push({ type: "match.reset", match: "m", seq: 20, n: 0 });
  assert.deepEqual(talk.heard, ["seated", "reset", "reset"]);
});

test("a resume that names another seat is followed by a join, and the open inputs stay behind", () => {
  const talk = Conversation.seated();
  const call = talk.send("a");
  talk.push({ type: "match.kicked", match: "m", seq: 11, reason: "restored" });
  talk.cut();
  talk.open({ ...HELD, matches: [{ ...HELD.matches[0], seat: 4 }] });
  assert.deepEqual([kinds(talk), talk.results.get(call)], [["match.join"], "connection_lost"]);
  talk.answer("match.join", { ...JOINED, seat: 4, rejoined: true });
  talk.send("b");
  assert.deepEqual([talk.heard.slice(-2), numbers(talk)], [["seated", "reset"], [1]]);
});
