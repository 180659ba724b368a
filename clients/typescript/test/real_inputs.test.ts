// Tests validated inputs, sets and defaults on a real node, with one schema that the match and the page share.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { buildSync } from "esbuild";
import { waiter } from "../../../tests/rig/waiting.mjs";
import { BINARY, publish, startNode, temporaryFolder } from "./node.js";
import { load, loadState } from "./window.js";

const SCRIPT = `
import { t } from "rookery";
const State = t.struct({ calls: t.int(), cards: t.set(t.int()), lives: t.int().default(3) });
export default class {
  static manifest = { name: "cards" };
  static schema = State;
  static inputs = t.tagged({ play: t.struct({ card: t.int().min(0).max(51), said: t.list(t.text()).default([]) }) });
  state = State.create();
  message(ctx, seat, input) {
    if (Object.keys(input).join() !== "type,card,said") throw new Error("unchecked");
    this.state.calls += 1 + input.said.length;
    this.state.cards.add(input.card);
  }
}`;

/** Returns the SDK's schema builder `t`, bundled as for a page. */
function types() {
  const { outputFiles } = buildSync({ entryPoints: ["../../wasm-sdk/typescript/sdk/index.ts"], bundle: true, format: "cjs", write: false });
  return (load({}, outputFiles[0]?.text) as unknown as { t: Record<string, CallableFunction> }).t;
}

const eventually = waiter({ withinMs: 40_000, everyMs: 200 });

test("inputs that do not fit are acknowledged, fail no call, and are logged once for each field", {
  skip: BINARY ? false : "ROOKERY_BIN does not name a binary",
}, async (context) => {
  const { folder, remove } = temporaryFolder();
  const node = await startNode(folder, "one");
  const globals = { fetch, WebSocket };
  const { sync } = loadState(globals);
  const game = new (load(globals).Rookery)(node.url);
  context.after(() => {
    game.close();
    node.kill();
    remove();
  });
  writeFileSync(join(folder, "match.js"), SCRIPT);
  publish(node, join(folder, "match.js"));
  await game.guest();
  const match = await game.join(await game.create("cards"));
  const t = types();
  const newer = t.struct?.({ cards: t.set?.(t.int?.()), lives: t.int?.().default(5), level: t.int?.().default(1) });
  const world = await sync<{ cards: Set<number> }>(match, newer);

  const nested = (depth: number): unknown => JSON.parse(`${"[".repeat(depth)}${"]".repeat(depth)}`);
  const misfits = (round: number): unknown[] => [
    null,
    round,
    nested(100),
    nested(1_000),
    { type: `\u001b[2J${round}` },
    { type: "__proto__" },
    { type: "constructor" },
    { type: "play", card: [null, 0.5, 52, "1", nested(50)][round % 5] },
    { type: "play", card: 1, said: Array(1_025).fill("") },
    { type: "play", card: 1, said: ["x".repeat(4_097)] },
  ];
  // More than the fifty failures that would end the match.
  for (let round = 0; round < 7; round++) {
    for (const input of misfits(round)) await assert.rejects(match.send(input), { details: { reason: "misfit" } });
    await match.send({ type: "play", card: round, newer: true });
  }
  await eventually("the inputs that fit have their effect", () => world.state.cards.size === 7);
  assert.deepEqual(world.state, { calls: 7, cards: new Set([0, 1, 2, 3, 4, 5, 6]), lives: 3, level: 1 });

  let log = "";
  await eventually("the log has reached the database", () => {
    log = execFileSync(BINARY, ["match", "logs", match.id, "--ops", node.ops], { encoding: "utf8" });
    return log.includes("said[]");
  });
  assert.deepEqual(
    Array.from(log.matchAll(/is dropped: (\S+ is \S+)/g), ([, words]) => words),
    [
      "input is null,",
      "input is nested",
      String.raw`input.type is "\u001b[2J0",`,
      "input(play).card is null,",
      "input(play).said is an",
      `input(play).said[] is "${"x".repeat(40)}"…`,
    ],
  );
});
