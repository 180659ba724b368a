// Tests the backend on real nodes, with a script that has functions. No test here depends on timing.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { WebSocket } from "ws";
import { waiter } from "../../../tests/rig/waiting.mjs";
import { Backend } from "../src/backend.js";
import { CallRefused, type Encoding, Rookery } from "../src/index.js";
import { BINARY, type Node, publish, startNode, temporaryFolder } from "./node.js";

const SCRIPT = `
import { Refusal } from "rookery";
export const leaderboards = { wins: { keep: "sum" } };
export const functions = {
  earn(ctx, gold) { ctx.commit.add(ctx.player.id, "gold", gold).submit("wins", ctx.player.id, gold, { data: { gold } }); },
  async buy(ctx, item) {
    const gold = (await ctx.counter(ctx.player.id, "gold")) - 10;
    if (gold < 0) throw new Refusal("not enough gold");
    ctx.commit.add(ctx.player.id, "gold", -10);
    return { item, gold };
  },
  greet(ctx, { player, text }) { ctx.commit.notify(player, "greeting", { text }); },
};
export default class {
  static manifest = { name: "shop" };
  message() {}
}`;

const eventually = waiter({ withinMs: 40_000, everyMs: 10 });

describe("the backend on real nodes", { skip: BINARY ? false : "ROOKERY_BIN does not name a binary" }, () => {
  const { folder, remove } = temporaryFolder();
  const games: Rookery[] = [];
  let one: Node;
  let two: Node;
  before(async () => {
    one = await startNode(folder, "one", undefined, { "node.region": "eu" });
    two = await startNode(folder, "two", one, { "node.region": "us" });
    await Promise.all([one.knows(two), two.knows(one)]);
    writeFileSync(join(folder, "match.js"), SCRIPT);
    publish(one, join(folder, "match.js"));
  });
  after(() => {
    for (const game of games) game.close();
    for (const node of [one, two]) node?.kill();
    remove();
  });

  /** Signs in a guest whose connection breaks instead of delivering any frame for which `loses` returns true. */
  async function guest(node: Node, name: string, encoding: Encoding, loses = (_frame: string) => false) {
    class Lossy extends WebSocket {
      override emit(event: string, ...args: unknown[]): boolean {
        if (event !== "message" || !loses(Buffer.from(args[0] as ArrayBuffer).toString())) return super.emit(event, ...args);
        this.terminate();
        return true;
      }
    }
    const game = new Rookery(node.url, { encoding, WebSocket: Lossy });
    games.push(game);
    await game.guest(name);
    return { game, backend: new Backend(game) };
  }

  test("a player who has changed their name keeps it, and is found by it on another node", async () => {
    const [ana, again] = [new Rookery(one.url, { WebSocket }), new Rookery(two.url, { WebSocket })];
    games.push(ana, again);
    const device = "the phone of a player who is renamed";
    await ana.guest("Ana", { device });
    assert.equal(await ana.rename(" Ana  Lee"), "Ana Lee");
    await assert.rejects(ana.rename(""), { code: "bad_message" });
    await again.guest("Ana", { device });
    assert.deepEqual([ana.name, again.name], ["Ana Lee", "Ana Lee"]);
    const { backend } = await guest(two, "Ben", "msgpack");
    const players = [{ player: ana.player, name: "Ana Lee", registered: false }];
    assert.deepEqual(await backend.findPlayers("ANA LEE"), { players, more: false });
  });

  for (const encoding of ["json", "msgpack"] as const) {
    test(`a call counts once, and shows in counters and boards, in ${encoding}`, async () => {
      const { game, backend } = await guest(two, "Ana", encoding);
      assert.equal(await game.call("shop", "earn", 15), null);
      for (const _ of [1, 2]) assert.deepEqual(await game.call("shop", "buy", "sword", { key: "order/1" }), { item: "sword", gold: 5 });
      await assert.rejects(game.call("shop", "buy", "axe"), (error) => error instanceof CallRefused && error.reason === "not enough gold");
      await assert.rejects(game.call("shop", "steal"), { code: "function.not_found" });
      assert.deepEqual(await backend.counters("shop"), { gold: 5 });
      const { entries } = await backend.leaderboard("shop", "wins").around();
      const own = entries.find(({ owner }) => owner === game.player);
      assert.deepEqual([own?.name, own?.score, own?.data], ["Ana", 15, { gold: 15 }]);
    });
  }

  test("notifications wait for their player, and arrive once although the connection breaks", async () => {
    let cuts = 0;
    const ana = await guest(one, "Ana", "json");
    const ben = await guest(two, "Ben", "msgpack", (frame) => frame.includes("second") && cuts++ === 0);
    const greet = (text: string) => ana.game.call("shop", "greet", { player: ben.game.player, text });
    await greet("first");
    const heard: unknown[] = [];
    ben.backend.on("notification", ({ data }) => heard.push(data));
    await eventually("the notification that waited", () => heard.length > 0);
    await greet("second");
    await greet("third");
    await eventually("all notifications", () => heard.length >= 3);
    await ben.backend.notifications.read(2);
    const unread = (await ben.backend.notifications.list()).notifications.map(({ data }) => data);
    assert.deepEqual([heard, unread], [[{ text: "first" }, { text: "second" }, { text: "third" }], [{ text: "third" }]]);
  });

  test("two players become friends and members of a group, whose channel ends for the one who is removed", async () => {
    const [ana, ben] = [await guest(one, "Ana", "json"), await guest(two, "Ben", "msgpack")];
    const heard: string[] = [];
    ben.backend.on("relation", ({ kind, state }) => heard.push(`${kind} ${state}`));
    await ben.game.ping();
    assert.equal((await ana.backend.friends.add(ben.game.player)).state, "asked");
    await eventually("the invitation", () => heard.includes("friend invited"));
    assert.equal((await ben.backend.friends.add(ana.game.player)).state, "active");
    assert.equal((await ana.backend.friends.list()).relations[0]?.name, "Ben");
    const { group } = await ana.backend.groups.create("Owls", { open: true });
    await ben.backend.groups.join(group);
    (await ben.game.channel(`group:${group}`)).on("left", () => heard.push("left"));
    await ana.backend.groups.remove(group, ben.game.player);
    await eventually("the removal", () => heard.includes("left") && heard.includes("member none"));
  });

  test("round trips are measured to each region, and a queue takes them", async () => {
    publish(one);
    const players = [await guest(one, "Ana", "json"), await guest(two, "Ben", "msgpack")];
    const rtt = await players[1]?.backend.roundTrips({ timeoutMs: 30_000 });
    assert.deepEqual(Object.keys(rtt ?? {}).sort(), ["eu", "us"]);
    const [first, second] = await Promise.all(players.map(({ game }) => game.queue("pair", {}, { rtt: rtt ?? {} })));
    assert.equal(first?.id, second?.id);
  });

  test("a call whose node is killed between its commit and its answer is answered by another node, and counts once", async () => {
    const loses = (frame: string) => {
      const isAnswer = frame.includes("sword") && game.node === "one";
      if (isAnswer) one.kill();
      return isAnswer;
    };
    const { game, backend } = await guest(one, "Ana", "json", loses);
    await game.call("shop", "earn", 25);
    assert.deepEqual(await game.call("shop", "buy", "sword"), { item: "sword", gold: 15 });
    assert.deepEqual([game.node, await backend.counters("shop")], ["two", { gold: 15 }]);
  });
});
