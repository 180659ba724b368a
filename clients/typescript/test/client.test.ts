// Tests the client's public API against a scripted server on loopback.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RookeryError, UnknownOutcome } from "../src/index.js";
import { JOINED } from "./conversation.js";
import { opens, play } from "./loopback.js";

const turn = () => new Promise((resolve) => setTimeout(resolve, 20));

test("what the server says right behind the answer of a join is heard by handlers that are attached after it", async () => {
  const said = [1, 2, 3].map((seq) => ({ type: "match.data", match: "m", seq: 10 + seq, at: 0, data: seq }));
  const state = { type: "match.data", match: "m", seq: 10, at: 250, key: "round", data: 1 };
  const { game } = await play((asked) =>
    asked.type === "match.quick" ? [{ ...JOINED, id: asked.id ?? null }, state, ...said] : opens(asked),
  );
  await game.guest("Ana");
  const match = await game.quick("x");
  const heard: unknown[] = [];
  match.state.on("change", (key, value, at) => heard.push([key, value, at]));
  match.on("data", (data) => heard.push(data));
  await turn();
  assert.deepEqual(heard, [["round", 1, 250], 1, 2, 3]);
  assert.equal(match.state.get("round"), 1);
});

test("a handler that throws does not keep others from hearing", async (context) => {
  const said = { type: "match.data", match: "m", seq: 11, at: 0, data: "hello" };
  const { game } = await play((asked) => (asked.type === "match.quick" ? [{ ...JOINED, id: asked.id ?? null }, said] : opens(asked)));
  await game.guest();
  const match = await game.quick("x");
  const thrown: Error[] = [];
  const queue = context.mock.method(globalThis, "queueMicrotask", (task: () => void) => {
    try {
      task();
    } catch (error) {
      thrown.push(error as Error);
    }
  });
  match.on("data", () => {
    throw new Error("a fault of the game");
  });
  const heard = new Promise((resolve) => match.on("data", resolve));
  assert.equal(await heard, "hello");
  queue.mock.restore();
  assert.deepEqual(
    thrown.map(({ message }) => message),
    ["a fault of the game"],
  );
});

test("who came to a channel or left it while the connection was lost is told like the others", async () => {
  const joined = { type: "channel.joined", channel: "room:lobby", last: 0 };
  const { game } = await play((asked) => {
    if (asked.type === "channel.join") return [{ ...joined, id: asked.id ?? null, members: ["p", "q"] }];
    return asked.type === "session.ping" ? [{ ...joined, members: ["p", "r"] }] : opens(asked);
  });
  await game.guest("Ana");
  const lobby = await game.channel("room:lobby");
  const heard = new Promise((resolve) => lobby.on("members", (came, left) => resolve([came, left])));
  game.ping().catch(() => {});
  assert.deepEqual(await heard, [["r"], ["q"]]);
  assert.deepEqual([...lobby.members], ["p", "r"]);
});

test("a signal ends the wait for an answer", async () => {
  const { game } = await play(opens);
  await game.guest();
  await assert.rejects(game.matches({}, AbortSignal.timeout(10)), { name: "TimeoutError" });
  await assert.rejects(game.matches({}, AbortSignal.abort(new Error("not at all"))), /not at all/);
});

test("errors have the code and details of the server", async () => {
  const refusal = { type: "error", code: "match.full", message: "no seat is free", details: { retry_ms: 5 } };
  const { game } = await play((asked) => (asked.type === "match.join" ? [{ ...refusal, id: asked.id ?? null }] : opens(asked)));
  await game.guest();
  const error = await game.join("m").catch((error) => error);
  assert.ok(error instanceof RookeryError && !(error instanceof UnknownOutcome));
  assert.deepEqual([error.code, error.message, error.retryMs], ["match.full", "no seat is free", 5]);
});

test("an access token that is refused is renewed, without the application", async () => {
  const { game, tokens } = await play((asked) => {
    if (asked.token === "guest-1") return [{ type: "error", id: asked.id ?? null, code: "unauthenticated", message: "", details: {} }];
    return opens(asked);
  });
  await game.guest("Ana");
  await new Promise((resolve) => game.on("link", (state) => state === "online" && resolve(state)));
  assert.deepEqual(tokens, ['guest {"name":"Ana"}', 'refresh {"refresh_token":"again"}']);
});

test("a token of the application's own is asked for again when it is refused", async () => {
  const given = ["old", "new"];
  const { game } = await play((asked) => {
    if (asked.token === "old") return [{ type: "error", id: asked.id ?? null, code: "unauthenticated", message: "", details: {} }];
    return opens(asked);
  });
  await game.token(() => given.shift() ?? "none");
  await new Promise((resolve) => game.on("link", (state) => state === "online" && resolve(state)));
  assert.deepEqual(given, []);
});

test('in Node.js `keep: "tab"` does not use the storage that all clients of the process share', async () => {
  const { game, tokens } = await play(opens, "tab");
  await game.guest("Ana");
  assert.deepEqual([tokens.length, sessionStorage.length], [1, 0]);
});

test("a page that is loaded again is the same player in the same tab, and a new guest when the account is gone", async () => {
  const kept = new Map<string, string>();
  const storage = {
    getItem: (key: string) => kept.get(key) ?? null,
    setItem: (key: string, value: string) => kept.set(key, value),
    removeItem: (key: string) => kept.delete(key),
  };
  Object.defineProperty(globalThis, "sessionStorage", { value: storage, configurable: true });
  const { game, tokens } = await play((asked) => {
    if (asked.token === "gone") return [{ type: "error", id: asked.id ?? null, code: "unauthenticated", message: "", details: {} }];
    return opens(asked);
  }, "tab");
  await game.guest("Ana");
  await game.guest("Ben");
  assert.equal(tokens.length, 1, "the account was not kept");
  assert.equal(game.name, "Ana");
  const [name] = [...kept.keys()] as [string];
  kept.set(name, JSON.stringify({ player: "q", access_token: "gone", refresh_token: "stolen", guest: { name: "Ana" } }));
  await game.guest("Ana");
  await new Promise((resolve) => game.on("link", (state) => state === "online" && resolve(state)));
  assert.deepEqual(tokens.slice(1), ['refresh {"refresh_token":"stolen"}', 'guest {"name":"Ana"}']);
  await game.logout();
  assert.equal(kept.size, 0);
});
