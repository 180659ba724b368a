// Tests room codes, overlapping joins and the frame limit, with the bundle on a real node. No test here depends on timing.

import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { Options, Rookery } from "../src/index.js";
import { BINARY, type Node, publish, startNode, temporaryFolder } from "./node.js";
import { load } from "./window.js";

describe("the bundle on a real node", { skip: BINARY ? false : "ROOKERY_BIN does not name a binary" }, () => {
  const { folder, remove } = temporaryFolder();
  const client = load({ fetch, WebSocket });
  const games: Rookery[] = [];
  let node: Node;
  before(async () => {
    node = await startNode(folder, "one");
    publish(node);
  });
  after(() => {
    for (const game of games) game.close();
    node?.kill();
    remove();
  });

  async function guest(options: Options = {}): Promise<Rookery> {
    const game = new client.Rookery(node.url, options);
    games.push(game);
    await game.guest();
    return game;
  }

  test("a room is private, and is joined by its code however it is typed", async () => {
    const [ana, ben] = [await guest(), await guest({ encoding: "msgpack" })];
    const { match, code } = await ana.createRoom("echo");
    assert.match(code, /^[A-Z3479]{8}$/);
    const typed = ` ${code.slice(0, 4)}-${code.slice(4)} `.toLowerCase();
    assert.deepEqual([(await ana.join(code)).id, (await ben.join(typed)).id], [match, match]);
    assert.ok(!(await ben.matches()).matches.some((listed) => listed.match === match));
  });

  test("a player who has the seat already is told so, in another window too", async () => {
    const kept = new Map<string, string>();
    const localStorage = { getItem: (key: string) => kept.get(key), setItem: kept.set.bind(kept) };
    const rejoined = [];
    let id = "";
    for (const ctx of ["first", "second"]) {
      const tab = new (load({ fetch, WebSocket, localStorage }).Rookery)(node.url, { keep: "browser" });
      games.push(tab);
      await tab.guest();
      id ||= await tab.create("echo", { private: true });
      rejoined.push((await tab.join(id, ctx)).rejoined);
    }
    assert.deepEqual(rejoined, [false, true]);
  });

  test("joins, aborts and leaves that overlap end with a seat", async () => {
    const game = await guest();
    const id = await game.create("echo", { private: true });
    let last = await game.join(id);
    for (let round = 0; round < 12; round++) {
      const stop = new AbortController();
      const left = round % 3 ? last.leave() : null;
      game.join(id, round % 2, { signal: stop.signal }).catch(() => {});
      stop.abort();
      const joining = game.join(id, 0);
      await (left ?? last.leave());
      last = await joining;
      await last.send({ all: round });
    }
  });

  test("a frame above the node's limit is refused without a new connection", async () => {
    const game = await guest();
    const match = await game.join(await game.create("echo", { private: true }));
    const large = match.send("x".repeat(70_000)).catch((error) => [error.code, error.details.max, error.retry]);
    await match.send({ all: 1 });
    assert.deepEqual(await large, ["too_large", 65_536, false]);
  });
});
