// Watching and replays on real nodes. Nothing here depends on how long it takes.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocket } from "ws";
import type { Encoding, Rookery } from "../src/index.js";
import { RealNode, temporaryFolder } from "./node.js";
import { load, loadState, loadWatch } from "./window.js";

const BINARY = process.env.ROOKERY_BIN ?? "";

const SCRIPT = `
import { t } from "rookery";
const State = t.struct({ ticks: t.int(), hands: t.bySeat(t.struct({ card: t.int().owner() })) });
export const gates = { watch: (ctx, { data }) => data.isFan && { seats: "all" }, replay: () => ({ seats: "all" }) };
export default class {
  static manifest = { name: "show", tickHz: 20, durability: "replicated" };
  static schema = State;
  state = State.create();
  join(ctx, { seat }) { this.state.hands.set(seat, { card: 1 }); }
  message(ctx, seat, card) {
    if (!card) return ctx.finish("done");
    this.state.hands.get(seat).card = card;
    ctx.mark("drawn");
    ctx.send("everyone", "drawn");
  }
  tick() { this.state.ticks += 1; }
}`;

interface Show {
  ticks: number;
  hands: Map<number, { card?: number }>;
}

async function eventually(isTrue: () => boolean | Promise<boolean>, what: string): Promise<void> {
  for (const until = Date.now() + 40_000; !(await isTrue()); await sleep(200)) assert.ok(Date.now() < until, `not within 40 s: ${what}`);
}

const skip = BINARY ? false : "ROOKERY_BIN does not name a binary";

test("a client watches and replays on through a killed gateway", { skip }, async (context) => {
  const { folder, remove } = temporaryFolder();
  const [games, nodes] = [[] as Rookery[], [] as RealNode[]];
  context.after(() => {
    for (const game of games) game.close();
    for (const node of nodes) node.kill();
    remove();
  });
  const globals = { fetch, WebSocket };
  const { sync } = loadState(globals);
  loadWatch(globals);
  async function start(name: string): Promise<RealNode> {
    nodes.push(await RealNode.start(BINARY, folder, name, nodes[0]));
    return nodes.at(-1) as RealNode;
  }
  async function guest({ url }: RealNode, encoding: Encoding): Promise<Rookery> {
    const game = new (load(globals).Rookery)(url, { encoding });
    games.push(game);
    await game.guest();
    return game;
  }

  const owner = await start("owner");
  writeFileSync(join(folder, "match.js"), SCRIPT);
  owner.publish(BINARY, join(folder, "match.js"));
  const player = await guest(owner, "json");
  const match = await player.quick("show");
  const link = await player.linkTo(match);
  const gateway = await start("gateway");
  await Promise.all([owner.knows(gateway), gateway.knows(owner)]);

  const fan = await guest(gateway, "msgpack");
  await assert.rejects(fan.watch(link, { data: { isFan: false } }), { retry: false });
  const watched = await fan.watch(link, { data: { isFan: true } });
  const heard: unknown[] = [];
  watched.on("data", (data) => heard.push(data));
  watched.on("over", (_, result) => heard.push(result));
  const live = await sync<Show>(watched);
  const cardIn = ({ hands }: Show) => hands.get(match.seat)?.card;
  assert.deepEqual([watched.id, watched.seat, live.state.hands.size, cardIn(live.state)], [link, 0, 1, undefined]);
  await watched.view(match.seat);
  assert.equal(cardIn(live.state), 1);
  const replay = await fan.replay(link, { seat: match.seat, paused: true });
  const past = await sync<Show>(replay);

  const isBack = new Promise<void>((resolve) => watched.on("reset", resolve));
  gateway.kill();
  await isBack;
  await match.send(7);
  await eventually(() => cardIn(live.state) === 7, "the watcher sees the new card");
  assert.equal(fan.node, "owner");
  await match.send(0).catch(() => {});
  await eventually(() => watched.isOver, "the watcher sees the end");
  assert.equal(heard.join(), "drawn,done");

  await eventually(
    () => replay.refresh().then(() => replay.marks.length === 1 && !replay.isRunning),
    "the recording has the mark and the end",
  );
  await replay.seek((replay.marks[0]?.at ?? 0) - 1);
  assert.equal(cardIn(past.at()), 1);
  replay.on("ended", (_, result) => heard.push(result));
  replay.play();
  await eventually(() => !replay.isPlaying, "the replay reaches the end");
  assert.deepEqual([past.at(), heard], [live.state, ["drawn", "done", "done"]]);
});
