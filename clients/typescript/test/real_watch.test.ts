// Tests watching and replays on real nodes. No test here depends on timing.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { waiter } from "../../../tests/rig/waiting.mjs";
import type { Encoding, Rookery } from "../src/index.js";
import { BINARY, type Node, publish, startNode, temporaryFolder } from "./node.js";
import { load, loadState, loadWatch } from "./window.js";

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

const eventually = waiter({ withinMs: 40_000, everyMs: 200 });

const skip = BINARY ? false : "ROOKERY_BIN does not name a binary";

test("a client watches and replays on through a killed gateway", { skip }, async (context) => {
  const { folder, remove } = temporaryFolder();
  const [games, nodes] = [[] as Rookery[], [] as Node[]];
  context.after(() => {
    for (const game of games) game.close();
    for (const node of nodes) node.kill();
    remove();
  });
  const globals = { fetch, WebSocket };
  const { sync } = loadState(globals);
  loadWatch(globals);
  async function start(name: string): Promise<Node> {
    nodes.push(await startNode(folder, name, nodes[0]));
    return nodes.at(-1) as Node;
  }
  async function guest({ url }: Node, encoding: Encoding): Promise<Rookery> {
    const game = new (load(globals).Rookery)(url, { encoding });
    games.push(game);
    await game.guest();
    return game;
  }

  const owner = await start("owner");
  writeFileSync(join(folder, "match.js"), SCRIPT);
  publish(owner, join(folder, "match.js"));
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
  await eventually("the watcher sees the new card", () => cardIn(live.state) === 7);
  assert.equal(fan.node, "owner");
  await match.send(0).catch(() => {});
  await eventually("the watcher sees the end", () => watched.isOver);
  assert.equal(heard.join(), "drawn,done");

  await eventually("the recording has the mark and the end", () =>
    replay.refresh().then(() => replay.marks.length === 1 && !replay.isRunning),
  );
  await replay.seek((replay.marks[0]?.at ?? 0) - 1);
  assert.equal(cardIn(past.at()), 1);
  replay.on("ended", (_, result) => heard.push(result));
  replay.play();
  await eventually("the replay reaches the end", () => !replay.isPlaying);
  assert.deepEqual([past.at(), heard], [live.state, ["drawn", "done", "done"]]);
});
