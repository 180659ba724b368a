// Tests packed inputs on two real nodes. For one of the players, the gateway and the match's owner are different nodes.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { WebSocket } from "ws";
import { waiter } from "../../../tests/rig/waiting.mjs";
import { BINARY, type Node, startNode, temporaryFolder } from "./node.js";
import { load, loadState } from "./window.js";

const script = (version: number, fields: string): string => `
import { t } from "rookery";
const State = t.struct({ version: t.int() });
export default class {
  static manifest = { name: "echoes", version: "${version}.0.0" };
  static schema = State;
  static inputs = t.tagged({ go: t.struct({ ${fields} }) });
  state = State.create();
  message(ctx, seat, { x, count }) {
    this.state.version = ${version};
    ctx.send(seat, [x, count]);
  }
}`;

const eventually = waiter({ withinMs: 90_000, everyMs: 25 });

test("packed inputs arrive exactly and once, through refusals for their rate and an upgrade to another schema", {
  skip: BINARY ? false : "ROOKERY_BIN does not name a binary",
}, async (context) => {
  const { folder, remove } = temporaryFolder();
  const ends = [remove];
  context.after(() => {
    for (const end of ends.reverse()) end();
  });
  const settings = { "limits.inputs": "100/s burst 20" };
  const one = await startNode(folder, "one", undefined, settings);
  ends.push(() => one.kill());
  const two = await startNode(folder, "two", one, settings);
  ends.push(() => two.kill());
  await two.knows(one);
  const rookery = (...words: string[]) => promisify(execFile)(BINARY, [...words, "--ops", one.ops]);
  const publish = (version: number, fields: string) => {
    writeFileSync(join(folder, "match.js"), script(version, fields));
    return rookery("module", "publish", join(folder, "match.js"));
  };
  await publish(1, "x: t.double(), count: t.int()");

  let id: string | undefined;
  async function enter(node: Node) {
    const seen = { packed: 0, refusals: 0, echoes: [] as unknown[] };
    class Socket extends WebSocket {
      constructor(url: string, protocols: string[]) {
        super(url, protocols);
        this.on("message", (data) => (seen.refusals += Number(Buffer.from(data as Buffer).includes("rate_limited"))));
      }
      override send(frame: Uint8Array): void {
        if (frame[0] === 0xc1 && Number(frame[1]) & 4) seen.packed += 1;
        super.send(frame);
      }
    }
    const globals = { fetch, WebSocket: Socket };
    const { sync } = loadState(globals);
    const game = new (load(globals).Rookery)(node.url);
    ends.push(() => game.close());
    game.on("error", () => {});
    await game.guest();
    id ??= await game.create("echoes");
    const match = await game.join(id);
    match.on("data", (echo) => seen.echoes.push(echo));
    return { seen, world: await sync<{ version: number }>(match) };
  }
  const players = [await enter(one), await enter(two)];

  const sent: number[][] = [];
  const send = (): void => {
    const [x, count] = [Math.round(Math.sin(sent.length) * 1000) / 1000, sent.length];
    sent.push([x, count]);
    for (const { world } of players) world.send({ type: "go", x, count });
  };
  async function playUntil(isTrue: (player: (typeof players)[0]) => boolean, play = send): Promise<void> {
    await eventually(String(isTrue), () => players.every(isTrue) || void play());
  }
  async function packMore(): Promise<void> {
    for (const { seen } of players) seen.packed = 0;
    await playUntil(({ seen }) => seen.packed >= 10);
    await playUntil(
      ({ seen }) => seen.echoes.length >= sent.length,
      () => {},
    );
    for (const { seen } of players) assert.deepEqual(seen.echoes, sent);
  }
  await playUntil(
    ({ seen }) => seen.refusals > 0,
    () => void Array.from({ length: 30 }, send),
  );
  await packMore();
  await publish(2, "on: t.bool().default(true), count: t.int(), x: t.fixed(0.5)");
  await Promise.all([rookery("match", "upgrade", id as string), playUntil(({ world }) => world.state.version === 2)]);
  await packMore();
});
