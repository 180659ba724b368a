import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { Conversation, JOINED } from "./conversation.js";
import { exportSessions } from "./transcript.js";

exportSessions("session", { sessionsMax: 2, stepsMax: 70 });

const inputs = (talk: Conversation) => talk.said.filter(({ type }) => type === "match.send").map(({ n, data }) => `${n}:${data}`);

describe("what became of a match while the connection was lost", () => {
  const back = (gone: object) => {
    const talk = Conversation.seated();
    talk.cut();
    talk.heard = [];
    const asked = talk.open({ gone: [{ match: "m", ...gone }] });
    assert.deepEqual(asked.resume, { token: "r", matches: { m: 10 }, channels: {}, last: 1 });
    return talk;
  };

  test("it ended: the application hears the result", () => {
    assert.deepEqual(back({ why: "ended", result: { won: 1 } }).heard, ["online", 'over: ended {"won":1}']);
  });

  test("it was lost", () => {
    assert.deepEqual(back({ why: "lost" }).heard, ["online", "over: lost null"]);
  });

  test("it is to be joined again: a reset says that something may be missing", () => {
    const talk = back({ why: "join_again" });
    const asked = talk.answer("match.join", { ...JOINED, seq: 12 });
    assert.equal(asked.since, 10);
    assert.deepEqual(talk.heard, ["online", "seated", "reset"]);
  });

  test("it is to be joined again and said nothing meanwhile: there is no reset", () => {
    const talk = back({ why: "join_again" });
    talk.answer("match.join", JOINED);
    assert.deepEqual(talk.heard, ["online", "seated"]);
  });

  test("it ended before it was joined again", () => {
    const talk = back({ why: "join_again" });
    talk.refuse("match.join", "match.closed", { status: "ended", result: 7 });
    assert.deepEqual(talk.heard, ["online", "over: ended 7"]);
  });

  test("another connection of the player has the seat", () => {
    const talk = back({ why: "join_again" });
    talk.refuse("match.join", "forbidden");
    assert.deepEqual(talk.heard, ["online", 'over: replaced "replaced"']);
  });

  test("it cannot be reached for now: it is joined a moment later", () => {
    const talk = back({ why: "join_again" });
    talk.refuse("match.join", "unavailable", { retry_ms: 300 });
    assert.deepEqual(talk.said, []);
    talk.pass(300);
    talk.answer("match.join", JOINED);
    assert.deepEqual(talk.heard, ["online", "seated"]);
  });

  test("the player was moved: the client follows", () => {
    const talk = back({ why: "moved", to: "other" });
    const asked = talk.answer("match.join", { ...JOINED, match: "other", seq: 3 });
    assert.deepEqual([asked.match, asked.since], ["other", undefined]);
    talk.push({ type: "match.data", match: "other", seq: 4, at: 0, data: "here" });
    assert.deepEqual(talk.heard, ["online", "moved", "data here"]);
  });

  test("the player is on the way: the session is opened again until it is decided where to", () => {
    const talk = back({ why: "moving" });
    talk.reconnect();
    assert.deepEqual(talk.open().resume.matches, { m: 10 });
  });

  test("the player is on the way and the session is taken over: nothing is tried any more", () => {
    const talk = back({ why: "moving" });
    talk.push({ type: "session.replaced" });
    talk.pass(5000);
    assert.equal(talk.heard.at(-1), "offline");
  });
});

describe("a resumed session", () => {
  test("sends again what was not applied, with its number, and answers for what was", () => {
    const talk = Conversation.seated();
    const calls = ["a", "b", "c"].map((data) => talk.send(data));
    talk.cut();
    talk.open({ resumed: true, matches: [{ match: "m", seat: 1, seq: 10, n: 1, codec: "json" }] });
    assert.deepEqual(inputs(talk), ["2:b", "3:c"]);
    assert.deepEqual(
      calls.map((call) => talk.results.get(call)),
      ["done", undefined, undefined],
    );
  });

  test("gives what was missed once, and what was heard before not again", () => {
    const talk = Conversation.seated();
    talk.push({ type: "match.data", match: "m", seq: 11, at: 0, data: 11 });
    talk.cut();
    talk.open({ resumed: true, matches: [{ match: "m", seat: 1, seq: 11, n: 0, codec: "json" }] });
    for (const seq of [11, 12, 13]) talk.push({ type: "match.data", match: "m", seq, at: 0, data: seq });
    assert.deepEqual(talk.heard.slice(-3), ["online", "data 12", "data 13"]);
  });

  test("tells of published values only what changed: new ones, and those that are not there any more", () => {
    const talk = Conversation.seated();
    const publish = (key: string, seq: number) => talk.push({ type: "match.data", match: "m", key, seq, at: 0, data: seq });
    for (const [index, key] of ["same", "changed", "removed"].entries()) publish(key, 11 + index);
    talk.cut();
    talk.heard = [];
    talk.open({ resumed: true, matches: [{ match: "m", seat: 1, seq: 10, n: 0, codec: "json" }] });
    publish("same", 11);
    publish("changed", 20);
    assert.deepEqual(talk.heard, ["online", "value changed: 20"]);
    talk.answer("session.ping", { type: "session.pong", now: 0 });
    assert.deepEqual(talk.heard.slice(2), ["value removed: undefined"]);
  });

  test("takes numbers from where a restored match is", () => {
    const talk = Conversation.seated();
    for (const data of ["a", "b", "c"]) talk.send(data);
    talk.push({ type: "match.ack", match: "m", n: 2, seq: 10 });
    talk.said = [];
    talk.push({ type: "match.reset", match: "m", seq: 2 ** 40, n: 0 });
    talk.send("d");
    assert.deepEqual(inputs(talk), ["1:c", "2:d"]);
  });

  test("says of another seat that the fate of the old one's inputs is not known", () => {
    const talk = Conversation.seated();
    const call = talk.send("a");
    talk.cut();
    talk.open({ gone: [{ match: "m", why: "join_again" }] });
    talk.answer("match.join", { ...JOINED, seat: 2 });
    assert.equal(talk.results.get(call), "connection_lost");
    talk.send("b");
    assert.deepEqual(inputs(talk), ["1:b"]);
  });
});

describe("an input", () => {
  test("that the match logic fails on is used up", () => {
    const talk = Conversation.seated();
    const [bad, good] = [talk.send("bad"), talk.send("good")];
    talk.refuse("match.send", "match.input_failed", { reason: "trap" });
    talk.answer("match.send", { type: "match.applied", match: "m", n: 2 });
    assert.deepEqual([talk.results.get(bad), talk.results.get(good)], ["match.input_failed", "done"]);
  });

  test("that the server does not take leaves its number to the next one", () => {
    const talk = Conversation.seated();
    const bad = talk.send("bad");
    talk.send("good");
    talk.refuse("match.send", "bad_message");
    assert.equal(talk.results.get(bad), "bad_message");
    assert.equal(inputs(talk).at(-1), "1:good");
  });

  test("that made the server close the connection for its size is not sent again", () => {
    const talk = Conversation.seated();
    const [small, large] = [talk.send("small"), talk.send("large".repeat(20_000))];
    talk.cut(1009, "too_large");
    talk.open({ resumed: true, matches: [{ match: "m", seat: 1, seq: 10, n: 0, codec: "json" }] });
    assert.deepEqual([talk.results.get(small), talk.results.get(large)], [undefined, "too_large"]);
    assert.deepEqual(inputs(talk), ["1:small"]);
  });

  test("waits when the server refuses it for its rate, and then goes out with those after it", () => {
    const talk = Conversation.seated();
    for (const data of ["a", "b"]) talk.send(data);
    talk.refuse("match.send", "rate_limited", { retry_ms: 200 });
    talk.said = [];
    talk.pass(199);
    assert.deepEqual(inputs(talk), []);
    talk.pass(1);
    assert.deepEqual(inputs(talk), ["1:a", "2:b"]);
  });

  test("is not sent again while the seat is being given up, and neither is it asked for without end", () => {
    const talk = Conversation.seated();
    const call = talk.send("a");
    talk.step({ type: "leave", seat: talk.seat, call: 100 });
    talk.said = talk.said.filter(({ type }) => type === "match.leave");
    talk.pass(12_000, () => talk.said.length > 3);
    assert.deepEqual(inputs(talk), []);
    talk.answer("match.leave", { type: "match.left", match: "m" });
    assert.deepEqual([talk.results.get(call), talk.results.get(100)], ["connection_lost", "done"]);
  });

  test("that only the newest of counts is sent once more after a lost connection, and alone", () => {
    const talk = Conversation.seated();
    const steer = (data: string) => talk.step({ type: "latest", seat: talk.seat, name: "steer", data });
    steer("left");
    talk.answer("match.send", { type: "match.applied", match: "m" });
    steer("right");
    talk.cut();
    steer("up");
    steer("down");
    talk.open({ resumed: true, matches: [{ match: "m", seat: 1, seq: 10, n: 0, codec: "json" }] });
    assert.deepEqual(inputs(talk), ["undefined:down"]);
  });
});

describe("the end of a match for this client", () => {
  for (const [push, heard] of [
    [{ type: "match.kicked", reason: "replaced" }, 'over: replaced "replaced"'],
    [{ type: "match.kicked", reason: "cheating" }, 'over: kicked "cheating"'],
    [{ type: "match.failed", reason: "trap" }, 'over: failed "trap"'],
    [{ type: "match.ended", result: [1] }, "over: ended [1]"],
  ] as const) {
    test(heard, () => {
      const talk = Conversation.seated();
      const call = talk.send("a");
      talk.push({ match: "m", seq: 11, ...push });
      assert.equal(talk.heard.at(-1), heard);
      assert.equal(talk.results.get(call), "match.closed");
      talk.cut();
      assert.deepEqual(talk.open().resume.matches, {});
    });
  }

  test("is none when the match was restored from before the player came: it is joined again", () => {
    const talk = Conversation.seated();
    talk.push({ type: "match.kicked", match: "m", seq: 11, reason: "restored" });
    talk.answer("match.join", { ...JOINED, seat: 2, seq: 2 ** 40 });
    assert.deepEqual(talk.heard.slice(-2), ["seated", "reset"]);
  });
});

test("a match that stood still when the connection broke is said to go on", () => {
  const talk = Conversation.seated();
  talk.push({ type: "match.waiting", match: "m", why: "owner" });
  talk.cut();
  talk.open({ resumed: true, matches: [{ match: "m", seat: 1, seq: 10, n: 0, codec: "json" }] });
  assert.deepEqual(talk.heard.slice(-4), ["waiting", "retrying", "online", "waiting"]);
});

describe("the connection", () => {
  test("is given up when three pings have no answer, and another node is tried", () => {
    const talk = new Conversation(["http://two.test"]);
    talk.open({ nodes: ["http://one.test", "http://two.test"] });
    talk.pass(20_000, () => talk.heard.at(-1) === "retrying");
    assert.equal(talk.said.filter(({ type }) => type === "session.ping").length, 3);
    assert.ok(talk.now < 15_000, `after ${talk.now} ms`);
    talk.reconnect();
    assert.equal(talk.url, "http://two.test");
  });

  test("is given up sooner when an answer is due", () => {
    const talk = Conversation.seated();
    const since = talk.now;
    talk.send("a");
    talk.pass(20_000, () => talk.heard.at(-1) === "retrying");
    assert.ok(talk.now - since <= 10_000, `after ${talk.now - since} ms`);
  });

  test("is not given up because a timer is late: the page slept, and the answers are still to be read", () => {
    const talk = new Conversation();
    talk.open();
    for (let minute = 0; minute < 60; minute++) {
      talk.pass(61_000, () => talk.said.some(({ type }) => type === "session.ping"), 60_000);
      while (talk.said.length) talk.answer("session.ping", { type: "session.pong", now: 0 });
    }
    assert.deepEqual(talk.heard, ["retrying", "online"]);
  });

  test("is found dead soon after the network came back", () => {
    const talk = new Conversation();
    talk.open();
    const since = talk.now;
    talk.step({ type: "hint" });
    talk.pass(20_000, () => talk.heard.at(-1) === "retrying");
    assert.ok(talk.now - since <= 5000, `after ${talk.now - since} ms`);
  });

  test("moves to another node when the server goes away", () => {
    const talk = new Conversation();
    talk.open();
    talk.push({ type: "session.going_away", reason: "draining", within_ms: 9000, nodes: ["http://two.test"] });
    talk.reconnect();
    assert.equal(talk.url, "http://two.test");
  });

  test("is opened on a node that the one which is leaving names", () => {
    const talk = new Conversation(["http://two.test", "http://three.test"]);
    talk.step({ type: "connected", socket: talk.socket });
    talk.refuse("session.open", "draining", { nodes: ["http://three.test"] });
    talk.reconnect();
    assert.equal(talk.url, "http://three.test");
  });

  test("begins anew after the application closed it: seats were given up with it", () => {
    const talk = Conversation.seated();
    talk.step({ type: "stop" });
    assert.equal(talk.said.at(-1)?.type, "session.close");
    talk.step({ type: "start" });
    assert.equal(talk.open().resume, undefined);
  });

  test("is tried on one node after the other, less and less often", () => {
    const talk = new Conversation(["http://two.test", "http://three.test"]);
    const urls: string[] = [];
    const times: number[] = [];
    for (let attempt = 0; attempt < 30; attempt++) {
      urls.push(talk.url);
      times.push(talk.now);
      talk.cut();
    }
    assert.deepEqual(urls.slice(0, 4), ["http://one.test", "http://two.test", "http://one.test", "http://three.test"]);
    assert.ok((times[3] as number) - (times[0] as number) < 1500);
    const last = (times[29] as number) - (times[28] as number);
    assert.ok(last >= 4000 && last <= 8000, `${last} ms`);
  });

  test("is not tried again when a newer one has the session, until the application wants it", () => {
    const talk = Conversation.seated();
    talk.push({ type: "session.replaced" });
    assert.equal(talk.heard.at(-1), "offline");
    talk.pass(100_000);
    assert.equal(talk.heard.at(-1), "offline");
    assert.equal(talk.results.get(talk.ask({ type: "match.list" })), "offline");
    talk.step({ type: "start" });
    assert.deepEqual(talk.open().resume.matches, { m: 10 });
  });

  for (const order of ["banned", "disconnected"]) {
    test(`does not come back when the player is ${order}`, () => {
      const talk = Conversation.seated();
      const message = { type: "error", code: "forbidden", message: "", details: { [order]: true, reason: "spam" } };
      talk.step({ type: "heard", socket: talk.socket, message });
      talk.pass(100_000);
      assert.deepEqual([talk.heard.at(-1), talk.renewals], ["offline", 0]);
    });
  }

  test("is over when the player signed out elsewhere", () => {
    const talk = Conversation.seated();
    talk.step({ type: "closed", socket: talk.socket, code: 1008, reason: "signed_out" });
    assert.equal(talk.heard.at(-1), "offline");
    talk.pass(100_000);
    assert.deepEqual([talk.heard.at(-1), talk.renewals], ["offline", 0]);
  });

  test("gets a new access token when the old one is refused, and stops when that one is, too", () => {
    const talk = new Conversation();
    talk.step({ type: "connected", socket: talk.socket });
    talk.refuse("session.open", "unauthenticated");
    assert.equal(talk.renewals, 1);
    talk.step({ type: "token", token: "new" });
    talk.step({ type: "connected", socket: talk.socket });
    const asked = talk.refuse("session.open", "unauthenticated");
    assert.equal(asked.token, "new");
    assert.deepEqual([talk.renewals, talk.heard.at(-1)], [1, "offline"]);
  });
});

describe("what the application asked for", () => {
  test("before there is a connection waits for it", () => {
    const talk = new Conversation();
    const call = talk.ask({ type: "match.list" });
    talk.open();
    talk.answer("match.list", { type: "match.listed", matches: [] });
    assert.equal(talk.results.get(call), "done");
  });

  test("is asked again on the next connection, unless it could then happen twice", () => {
    const talk = new Conversation();
    talk.open();
    const [line, list] = [talk.ask({ type: "channel.send", channel: "room:x", text: "hi" }), talk.ask({ type: "match.list" })];
    talk.cut();
    talk.open();
    assert.deepEqual([talk.results.get(line), talk.results.get(list)], ["connection_lost", undefined]);
    assert.deepEqual(
      talk.said.map(({ type }) => type),
      ["match.list"],
    );
  });

  test("is refused when the server never answers", () => {
    const talk = new Conversation();
    talk.open();
    const call = talk.ask({ type: "match.list" });
    talk.pass(60_000, () => {
      while (talk.said.some(({ type }) => type === "session.ping")) talk.answer("session.ping", { type: "session.pong", now: 0 });
      return talk.results.has(call);
    });
    assert.equal(talk.results.get(call), "timeout");
  });

  test("and does not want any more takes no seat", () => {
    const talk = new Conversation();
    talk.open();
    talk.step({ type: "cancel", call: talk.ask({ type: "match.quick", module: "x" }) });
    talk.answer("match.quick", JOINED);
    assert.equal(talk.said.at(-1)?.type, "match.leave");
    assert.equal(talk.seat, 0);
  });

  test("goes on after a lost connection: channels, watches, status and tickets", () => {
    const talk = new Conversation();
    talk.open();
    talk.ask({ type: "channel.join", channel: "room:x" });
    talk.answer("channel.join", { type: "channel.joined", channel: "room:x", last: 4, members: [] });
    talk.push({ type: "channel.message", channel: "room:x", message: 5, from: "p", text: "", at: 0 });
    talk.ask({ type: "presence.watch", players: ["b"] });
    talk.answer("presence.watch", { type: "presence.state", players: [{ player: "b", online: true, status: null }] });
    talk.ask({ type: "presence.set", status: "busy" });
    talk.answer("presence.set", { type: "presence.state", players: [] });
    talk.ask({ type: "queue.join", queue: "duel" });
    talk.answer("queue.join", { type: "queue.joined", ticket: "t" });
    talk.cut();
    talk.heard = [];
    assert.deepEqual(talk.open().resume.channels, { "room:x": 5 });
    talk.push({ type: "channel.joined", channel: "room:x", last: 6, members: [] });
    for (const message of [5, 6]) talk.push({ type: "channel.message", channel: "room:x", message, from: "p", text: "", at: 0 });
    assert.equal(talk.answer("presence.set", { type: "presence.state", players: [] }).status, "busy");
    talk.answer("presence.watch", { type: "presence.state", players: [{ player: "b", online: false, status: null }] });
    talk.refuse("queue.status", "queue.unknown");
    assert.deepEqual(talk.heard, ["online", "channel.joined", "channel.message", "presence.changed", "queue.expired"]);
  });

  test("when the player waits in the queue already is their ticket", () => {
    const talk = new Conversation();
    talk.open();
    const call = talk.ask({ type: "queue.join", queue: "duel" });
    talk.refuse("queue.join", "queue.already_waiting", { ticket: "t" });
    assert.equal(talk.results.get(call), "done");
  });
});
