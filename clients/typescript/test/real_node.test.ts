import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { WebSocket } from "ws";
import { split } from "../../../tests/rig/addresses.mjs";
import { Relay } from "../../../tests/rig/relay.mjs";
import { waiter } from "../../../tests/rig/waiting.mjs";
import { type Encoding, Rookery, RookeryError } from "../src/index.js";
import { BINARY, type Node, publish, startNode, temporaryFolder } from "./node.js";

/** The current WebSocket of each client, so that a test can cut it as a network failure would. */
const sockets = new Map<Rookery | null, WebSocket>();
let opening: Rookery | null = null;
class CutSocket extends WebSocket {
  constructor(url: string, protocol: string) {
    super(url, protocol);
    sockets.set(opening, this);
  }
}

function client(url: string, encoding: Encoding): Rookery {
  const game: Rookery = new Rookery(url, {
    encoding,
    WebSocket: class extends CutSocket {
      constructor(url: string, protocol: string) {
        opening = game;
        super(url, protocol);
      }
    },
  });
  games.push(game);
  return game;
}

const games: Rookery[] = [];

const eventually = waiter({ withinMs: 15_000, everyMs: 10 });

describe("with a real node", { skip: BINARY ? false : "ROOKERY_BIN does not name a binary", timeout: 120_000 }, () => {
  const { folder, remove } = temporaryFolder();
  let node: Node;
  let other: Node;
  before(async () => {
    node = await startNode(folder, "one");
    other = await startNode(folder, "two", node);
    await Promise.all([node.knows(other), other.knows(node)]);
    publish(node);
  });
  after(() => {
    for (const game of games) game.close();
    node?.kill();
    other?.kill();
    remove();
  });

  for (const encoding of ["json", "msgpack"] as const) {
    test(`two players play on through cut connections, in ${encoding}`, async () => {
      const [ana, ben] = [client(node.url, encoding), client(node.url, encoding)];
      await Promise.all([ana.guest("Ana"), ben.guest("Ben")]);
      const mine = await ana.join<{ input: { all: number }; data: { all: number } }>(await ana.create("echo"));
      const theirs = await ben.join<{ data: { all: number } }>(mine.id);
      const heard: number[] = [];
      theirs.on("data", ({ all }) => heard.push(all));
      let last = 0;
      let wasReset = true;
      mine.on("reset", () => {
        wasReset = true;
      });
      mine.on("data", ({ all }) => {
        assert.ok(all > last && (wasReset || all === last + 1), `${all} after ${last}`);
        last = all;
        wasReset = false;
      });
      const applied = [];
      for (let all = 1; all <= 300; all++) {
        applied.push(mine.send({ all }));
        if (all % 60 === 30) sockets.get(ana)?.terminate();
        await new Promise((resolve) => setTimeout(resolve, 4));
      }
      await Promise.all(applied);
      await eventually("Ben hears everything", () => heard.length >= 300);
      assert.deepEqual(
        heard,
        Array.from({ length: 300 }, (_, index) => index + 1),
      );
      await eventually("Ana hears the last one", () => last === 300);
      assert.equal(theirs.players.get(mine.seat)?.name, "Ana");
      await mine.leave();
      await eventually("Ben sees that Ana left", () => !theirs.players.has(mine.seat));
    });
  }

  test("lines of chat are heard once and in order, also those that were written while the connection was lost", async () => {
    const [ana, ben] = [client(node.url, "json"), client(node.url, "json")];
    await Promise.all([ana.guest("Ana"), ben.guest("Ben")]);
    const [mine, theirs] = [await ana.channel("room:lobby"), await ben.channel("room:lobby")];
    const heard: number[] = [];
    theirs.on("message", (line) => heard.push(line.message));
    for (let line = 1; line <= 8; line++) {
      assert.equal(await mine.say(`line ${line}`), line);
      if (line === 4) sockets.get(ben)?.terminate();
    }
    await eventually("Ben hears every line", () => heard.length >= 8);
    assert.deepEqual(heard, [1, 2, 3, 4, 5, 6, 7, 8]);
    assert.equal((await theirs.history({ limit: 3 })).length, 3);
  });

  test("two players who queue are in the same match", async () => {
    const [ana, ben] = [client(node.url, "json"), client(node.url, "json")];
    await Promise.all([ana.guest("Ana"), ben.guest("Ben")]);
    const [mine, theirs] = await Promise.all([ana.queue("pair"), ben.queue("pair")]);
    assert.equal(mine.id, theirs.id);
    const stop = new AbortController();
    const alone = ana.queue("pair", {}, { signal: stop.signal });
    setTimeout(() => stop.abort(new Error("enough")), 100);
    await assert.rejects(alone, /enough/);
    // The ticket was given up, so the next one is another.
    await assert.rejects(
      ana.request("queue.status", { ticket: "01m3250v00000000000000000m" }),
      (error: RookeryError) => error.code === "queue.unknown",
    );
  });

  test("values, presence and parties", async () => {
    const [ana, ben] = [client(node.url, "msgpack"), client(node.url, "json")];
    await Promise.all([ana.guest("Ana"), ben.guest("Ben")]);
    assert.equal(await ana.storage.get("settings", "keys"), null);
    const version = await ana.storage.put("settings", "keys", { jump: "space" });
    assert.deepEqual(await ana.storage.get("settings", "keys"), { key: "keys", value: { jump: "space" }, version });
    await assert.rejects(ana.storage.put("settings", "keys", 1, "no version"), (error: RookeryError) => error.code === "storage.conflict");
    assert.equal((await ana.storage.list("settings")).values.length, 1);

    await ana.ping();
    await ben.ping();
    const seen: string[] = [];
    ana.on("presence", (player) => seen.push(player.status ?? ""));
    assert.equal((await ana.presence.watch([ben.player]))[0]?.online, true);
    await ben.presence.set("busy");
    await eventually("Ana sees that Ben is busy", () => seen.includes("busy"));

    const party = await ana.party.create();
    await ben.party.join(party.code);
    const left = new Promise((resolve) => ana.on("party", (state) => state.members.length === 1 && resolve(true)));
    await ben.party.leave();
    await left;
  });

  test("a guest gets a name and keeps everything, and who signs out is out in every window", async () => {
    const [phone, laptop] = [client(node.url, "json"), client(other.url, "json")];
    await phone.guest();
    await phone.storage.put("settings", "keys", "kept");
    await phone.claim("Zoë", "correct horse");
    await laptop.login("zoë", "correct horse");
    assert.equal((await laptop.storage.get("settings", "keys"))?.value, "kept");
    assert.deepEqual([laptop.player, phone.name], [phone.player, "Zoë"]);
    await assert.rejects(phone.claim("Ana", "correct horse"), (error: RookeryError) => error.code === "forbidden");

    const post = async (call: string, body: object) =>
      (await fetch(`${node.url}/v1/auth/${call}`, { method: "POST", body: JSON.stringify(body) })).json();
    const { access_token, refresh_token } = await post("login", { name: "Zoë", password: "correct horse" });
    const tab = client(other.url, "json");
    await tab.token(() => access_token);
    await tab.ping();
    const left = new Promise((resolve) => tab.on("link", (state, why) => state === "offline" && resolve(why?.code)));
    await post("logout", { refresh_token });
    assert.equal(await left, "unauthenticated");
    // Each sign-in is one of its own: the laptop plays on.
    await laptop.ping();
  });

  test("what the server refuses rejects with its code", async () => {
    const ana = client(node.url, "json");
    await assert.rejects(ana.quick("echo"), (error: RookeryError) => error.code === "offline");
    await ana.guest("Ana");
    await assert.rejects(ana.quick("nothing"), (error) => error instanceof RookeryError && error.code === "module.not_found");
    await assert.rejects(ana.login("nobody", "password"), (error: RookeryError) => error.code === "unauthenticated");
  });

  test("a player whose node falls silent goes on elsewhere, on the socket that found the other node", async (t) => {
    // The way to it falls silent. A process that is stopped may hold the lock of the database that the others need.
    const way = await Relay.open(() => split(silent.client));
    const { url } = way;
    const silent: Node = await startNode(folder, "three", node, { "advertise.client": url });
    t.after(() => {
      silent.kill();
      way.close();
    });
    await silent.knows(node);
    const maker = client(node.url, "json");
    await maker.guest("Mia");
    let id = await maker.create("echo");
    while ((await node.ownerOf(id)) === silent.name) {
      await new Promise((resolve) => setTimeout(resolve, 100));
      id = await maker.create("echo");
    }
    let opened = 0;
    class Counted extends WebSocket {
      constructor(url: string, protocol: string) {
        super(url, protocol);
        this.on("open", () => opened++);
      }
    }
    const ana = new Rookery(url, { WebSocket: Counted });
    games.push(ana);
    await ana.guest("Ana");
    const seat = await ana.join(id);
    way.link.isCut = true;
    const since = performance.now();
    await seat.send({ all: 1 });
    // Without a probe that is answered the client waits for 10 s.
    assert.ok(performance.now() - since < 8000, `after ${performance.now() - since} ms`);
    assert.notEqual(ana.node, silent.name);
    assert.equal(opened, 2);
  });

  // The last one: it kills a node.
  test("when the node that they are connected to is killed, players go on elsewhere and nothing is lost or doubled", async () => {
    const watcher = client(node.url, "json");
    await watcher.guest("Wren");
    let id = await watcher.create("echo");
    while ((await node.ownerOf(id)) !== node.name) {
      // Matches go to the other node until gossip says that it has more, and a player may create only 200.
      await new Promise((resolve) => setTimeout(resolve, 100));
      id = await watcher.create("echo");
    }
    const heard = new Map<string, number>();
    const seen = await watcher.join<{ data: { all: string } }>(id);
    seen.on("data", ({ all }) => heard.set(all, (heard.get(all) ?? 0) + 1));

    const players = Array.from({ length: 10 }, () => client(other.url, "json"));
    await Promise.all(players.map((player, index) => player.guest(`Player ${index}`)));
    const seats = await Promise.all(players.map((player) => player.join(id)));
    assert.ok(players.every((player) => player.node === other.name));
    const sent: Promise<void>[] = [];
    for (let round = 0; round < 40; round++) {
      if (round === 10) other.kill();
      for (const [index, seat] of seats.entries()) sent.push(seat.send({ all: `${index}-${round}` }));
      await new Promise((resolve) => setTimeout(resolve, 50));
    }
    await Promise.all(sent);
    await eventually("every input has its effect", () => heard.size === 400);
    assert.ok([...heard.values()].every((times) => times === 1));
    assert.ok(players.every((player) => player.node === node.name));
  });
});
