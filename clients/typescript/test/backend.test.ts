// Tests the public API of `game.call` and `/backend`, with both minified bundles, in virtual time and against a scripted server.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Message, readFrame, readPayload } from "../src/frames.js";
import type { Encoding, Rookery } from "../src/index.js";
import { encode, pack } from "../src/msgpack.js";
import { Clock } from "./cluster.js";
import { load, loadBackend, watch } from "./window.js";

type Answer = (asked: Message) => Message | undefined;

const refusal = (code: string, details = {}): Message => ({ type: "error", code, message: code, details });

/**
 * Creates a client whose requests are answered by `answer`. Sockets to other hosts are answered after the delay in `lags[host]`, or never.
 */
async function play(answer: Answer, { encoding = "json" as Encoding, learnNodes = true, seed = 1 } = {}) {
  const clock = new Clock(seed);
  const server = { player: "ana", asked: [] as Message[], open: new Set<Socket>(), lags: {} as Record<string, number[]> };
  let session: Socket | undefined;
  class Socket {
    onopen = () => {};
    onmessage = (_: { data: unknown }) => {};
    onclose = (_: { code: number }) => {};
    readonly host: string;

    constructor(url: string) {
      this.host = new URL(url).hostname;
      server.open.add(this);
      clock.setTimeout(() => (this.host === "refuses.test" ? this.onclose({ code: 1006 }) : this.onopen()), 20);
    }

    down(message: Message, lag = 5): void {
      const bytes = (key: string, value: unknown) => (key === "data" ? encode(JSON.stringify(value)) : value);
      const data = encoding === "json" ? JSON.stringify(message) : pack(JSON.parse(JSON.stringify(message), bytes)).buffer;
      clock.setTimeout(() => this.onmessage({ data }), lag);
    }

    send(frame: string | Uint8Array): void {
      const { id = null, ...asked } = readFrame(frame);
      if (this.host !== "play.test") {
        const lag = server.lags[this.host]?.shift();
        if (lag) this.down({ ...refusal("unauthenticated"), id }, lag);
      } else if (asked.type.startsWith("session.")) {
        session = this;
        if (asked.resume) server.asked.push({ type: "resume", channels: asked.resume.channels });
        this.down({ type: "session.opened", id, player: server.player, nodes: [], matches: [], gone: [], heartbeat_ms: 15_000 });
      } else {
        if ("data" in asked) asked.data = readPayload("json", asked.data);
        server.asked.push(asked);
        const said = answer(asked);
        if (said) this.down({ ...said, id });
      }
    }

    close(): void {
      server.open.delete(this);
    }
  }
  const globals = {
    setTimeout: clock.setTimeout,
    clearTimeout: clock.clearTimeout,
    performance: { now: () => clock.now },
    WebSocket: Socket,
  };
  const client = load(globals);
  const game = new client.Rookery("http://play.test", { encoding, learnNodes });
  const backend = new (loadBackend(globals).Backend)(game);
  await game.token(() => "token");
  await clock.pass(100);
  const done = async <T>(promise: Promise<T>): Promise<T> => {
    const outcome = watch(promise);
    for (let waited = 0; outcome.is === "pending"; waited += 50) {
      assert.ok(waited < 60_000, "the promise does not settle");
      await clock.pass(50);
    }
    return promise;
  };
  const push = (message: Message, lag?: number) => session?.down(message, lag);
  return { client, game, backend, clock, server, done, push, cut: () => session?.onclose({ code: 1006 }) };
}

for (const encoding of ["json", "msgpack"] as const) {
  test(`each call has a key of its own, which its repeat and its errors carry (${encoding})`, async () => {
    const { client, game, server, done, cut } = await play(
      ({ data }) => {
        if (data === "castle") return refusal("function.refused", { reason: "too dear" });
        if (data === "moon") return refusal("unavailable");
        return server.asked.length > 1 ? { type: "function.result", data: { bought: data } } : undefined;
      },
      { encoding },
    );
    const bought = game.call("shop", "buy", "sword");
    cut();
    assert.deepEqual(await done(bought), { bought: "sword" });
    const refused = await done(game.call("shop", "buy", "castle")).catch((error) => error);
    await done(game.call("shop", "buy", "sword", { key: "mine" }));
    const [first, , again, other, own] = server.asked as [Message, Message, Message, Message, Message];
    const call = { type: "function.call", module: "shop", function: "buy", data: "sword", key: first.key };
    assert.deepEqual([first, again, own], [{ ...call, fresh: true }, call, { ...call, key: "mine", fresh: false }]);
    assert.notEqual(other.key, first.key);
    assert.ok(refused instanceof client.CallRefused);
    assert.deepEqual([refused.reason, refused.details.key], ["too dear", other.key]);
    const unknown = await done(game.call("shop", "buy", "moon")).catch((error) => error);
    assert.ok(unknown instanceof client.UnknownOutcome);
    assert.equal(unknown.details.key, server.asked.at(-1)?.key);
  });

  test(`requests have the fields of the protocol, and authors' data arrives as values (${encoding})`, async () => {
    const all = { type: "any", counters: { gold: 5 }, relation: { at: 1 }, group: { name: "Owls" } };
    const items = [{ data: { car: "red" } }, {}];
    const { backend, server, done } = await play(() => ({ ...all, entries: items, notifications: items }), { encoding });
    const { friends, blocks, groups, notifications } = backend;
    const board = backend.leaderboard("m", "b");
    assert.deepEqual(await done(backend.counters("m")), { gold: 5 });
    assert.deepEqual((await done(board.top({ bucket: "x", period: -1, limit: 2, cursor: "c" }))).entries, items);
    assert.deepEqual((await done(notifications.list({ after: 0 }))).notifications, items);
    assert.deepEqual(await done(groups.create("Owls", { maxMembers: 9 })), all.group);
    const changes = [friends.add("p"), blocks.remove("p"), groups.join("g"), groups.leave("g"), groups.add("g", "p")];
    changes.push(groups.remove("g", "p"), groups.setRole("g", "p", "admin"));
    assert.deepEqual(await done(Promise.all(changes)), Array(7).fill(all.relation));
    const reads = [board.around(), board.friends(), blocks.list({ cursor: undefined }), groups.mine(), groups.members("g", { limit: 2 })];
    await done(Promise.all([...reads, groups.list({ query: "ow" }), notifications.read(4)]));
    assert.deepEqual(server.asked, [
      { type: "counter.list", module: "m" },
      { type: "leaderboard.top", module: "m", board: "b", bucket: "x", period: -1, limit: 2, cursor: "c" },
      { type: "notification.list", after: 0 },
      { type: "group.create", name: "Owls", open: false, max_members: 9 },
      { type: "friend.add", player: "p" },
      { type: "block.remove", player: "p" },
      { type: "group.join", group: "g" },
      { type: "group.leave", group: "g" },
      { type: "group.add", group: "g", player: "p" },
      { type: "group.remove", group: "g", player: "p" },
      { type: "group.set_role", group: "g", player: "p", role: "admin" },
      { type: "leaderboard.around", module: "m", board: "b" },
      { type: "leaderboard.friends", module: "m", board: "b" },
      { type: "relation.list", kind: "block" },
      { type: "relation.list", kind: "member" },
      { type: "relation.list", kind: "member", group: "g", limit: 2 },
      { type: "group.list", query: "ow" },
      { type: "notification.read", number: 4 },
    ]);
  });
}

const gift = (number: number) => ({ number, kind: "gift", data: [number], at: 0 });

/** A page of at most three notifications. */
function page(after: number, read: number, last: number): Message {
  const notifications = [1, 2, 3].map((step) => gift(after + step)).filter(({ number }) => number <= last);
  return { type: "notification.listed", notifications, read, last };
}

test("unread notifications arrive once and in order, although pushes are lost, late and repeated, and handlers come and go", async () => {
  for (let seed = 0; seed < 30; seed++) {
    let [last, isRough] = [9, true];
    const answer: Answer = ({ after = 2 }) => (isRough && clock.chance() < 0.2 ? refusal("unavailable") : page(after, 2, last));
    const { backend, clock, push, cut } = await play(answer, { seed, encoding: seed % 2 ? "json" : "msgpack" });
    const heard: unknown[] = [];
    const listen = () => backend.on("notification", ({ number, kind, data, at }) => heard.push({ number, kind, data, at }));
    let off: (() => void) | undefined;
    for (let turn = 0; turn < 40; turn++) {
      const event = clock.chance();
      if (event < 0.1) cut();
      else if (event < 0.25) off = off ? void off() : listen();
      else if (event < 0.35) last += 1;
      else push({ type: "notification.received", ...gift(event < 0.8 ? ++last : last - 3) }, clock.chance() * 300);
      await clock.pass(clock.chance() * 200);
    }
    if (!off) listen();
    await clock.pass(500);
    // The last push is lost with its connection.
    last += 1;
    cut();
    await clock.pass(1000);
    isRough = false;
    await clock.pass(10_000);
    const expected = Array.from({ length: last - 2 }, (_, index) => gift(index + 3));
    assert.deepEqual(heard, expected, `seed ${seed}`);
  }
});

test("the next notification costs no request, and another player's begin anew", async () => {
  const { game, backend, server, clock, push } = await play(({ after = 0 }) => page(after, 0, 1));
  const heard: string[] = [];
  backend.on("notification", ({ number }) => heard.push(`${game.player} ${number}`));
  await clock.pass(100);
  push({ type: "notification.received", ...gift(2) });
  await clock.pass(100);
  assert.equal(server.asked.length, 1);
  server.player = "ben";
  await game.token(() => "another");
  await clock.pass(100);
  assert.deepEqual(heard, ["ana 1", "ana 2", "ben 1"]);
});

test("a player who is removed from a group hears of it, and its channel ends for good", async () => {
  const channel = "group:g";
  const { game, backend, server, clock, done, push, cut } = await play(() => ({ type: "channel.joined", channel, last: 3, members: [] }));
  const heard: string[] = [];
  backend.on("relation", ({ state }) => heard.push(state));
  (await done(game.channel(channel))).on("left", () => heard.push("left"));
  push({ type: "relation.changed", relation: { state: "none" } });
  push({ type: "channel.left", channel });
  await clock.pass(100);
  cut();
  await clock.pass(1000);
  assert.deepEqual([heard, server.asked.at(-1)], [["none", "left"], { type: "resume", channels: {} }]);
});

test("round trips are the shortest of three, to regions that answer in time and may be reached", async () => {
  const region = (name: string, ...hosts: string[]) => ({ region: name, nodes: hosts.map((host) => `ws://${host}.test/v1/ws`) });
  const healthy = [region("eu", "refuses", "eu"), region("us", "silent", "us"), region("down", "refuses"), region("empty")];
  let regions = healthy;
  const { backend, server, clock, done } = await play(() => ({ type: "region.listed", regions }));
  for (const [atLeastMs, atMostMs] of [
    [0, 500],
    [3000, 3100],
  ] as const) {
    server.lags = { "eu.test": [90, 24, 30], "us.test": [110, 120, 130] };
    const began = clock.now;
    assert.deepEqual(await done(backend.roundTrips()), { eu: 24, us: 110 });
    assert.ok(clock.now - began >= atLeastMs && clock.now - began <= atMostMs, `${clock.now - began} ms`);
    assert.equal(server.open.size, 1);
    regions = [...healthy, region("lost", "silent")];
  }
  const shy = await play(() => ({ type: "region.listed", regions }), { learnNodes: false });
  shy.server.lags = { "eu.test": [1, 1, 1] };
  assert.deepEqual(await shy.done(shy.backend.roundTrips()), {});
});

type Context = { player: string };
declare const functions: {
  buy(ctx: Context, item: "sword" | "shield"): Promise<{ gold: number }>;
  daily(ctx: Context): Promise<void>;
  stock(ctx: Context, page?: number): string[];
};

/** Type checks for the TypeScript compiler. This function is never run. */
export async function types(game: Rookery<{ shop: typeof functions }>): Promise<[number, null, string[], unknown, Rookery]> {
  // @ts-expect-error: there is no such item.
  await game.call("shop", "buy", "castle");
  // @ts-expect-error: the argument is missing.
  await game.call("shop", "buy");
  // @ts-expect-error: there is no such function.
  await game.call("shop", "steal");
  // @ts-expect-error: there is no such module.
  await game.call("bank", "daily");
  const untyped: Rookery = game;
  // @ts-expect-error: the result of an untyped call is unknown.
  (await untyped.call("bank", "any")).gold;
  const { gold } = await game.call("shop", "buy", "sword");
  const daily = await game.call("shop", "daily", null, { key: "monday" });
  return [gold, daily, await game.call("shop", "stock"), await untyped.call("bank", "any", 1, { key: "k" }), game];
}
