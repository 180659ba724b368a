// Tests one player's failing inputs on a real node, while another player sends nothing.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { BINARY, publish, startNode, temporaryFolder } from "./node.js";
import { load } from "./window.js";

const script = (manifest: object): string => `
import { t } from "rookery";
export default class {
  static manifest = ${JSON.stringify(manifest)};
  static inputs = t.tagged({ now: t.struct({ to: t.text() }), later: t.struct({ to: t.text() }), steer: t.struct({ x: t.float().max(1) }) });
  x = 0;
  async message(ctx, seat, input) {
    if (input.type === "steer") return void (this.x = input.x);
    if (input.type === "later") await ctx.storage("notes").get("none");
    ctx.send(Number(input.to), this.x);
  }
}`;

test("the sender pays for bad inputs", { skip: BINARY ? false : "ROOKERY_BIN does not name a binary" }, async (context) => {
  const { folder, remove } = temporaryFolder();
  const node = await startNode(folder, "one");
  const { Rookery } = load({ fetch, WebSocket });
  const [ana, eve] = [new Rookery(node.url), new Rookery(node.url)];
  context.after(() => {
    ana.close();
    eve.close();
    node.kill();
    remove();
  });
  await Promise.all([ana.guest(), eve.guest()]);
  const publishAs = (manifest: object): void => {
    writeFileSync(join(folder, "match.js"), script(manifest));
    publish(node, join(folder, "match.js"));
  };
  /** Floods a new match with Eve's bad inputs, and returns the reasons or codes of her refusals. Then checks that Ana can still play. */
  const flood = async (module: string, type: string): Promise<Set<string>> => {
    const id = await ana.create(module);
    const [good, bad] = [await ana.join(id), await eve.join(id)];
    const reasons = new Set<string>();
    for (let sent = 0; sent < 70; sent++) {
      await bad.send({ type, to: "abc" }).catch((error) => reasons.add(error.details?.reason ?? error.code));
    }
    await good.send({ type: "steer", x: 0 });
    return reasons;
  };

  publishAs({ name: "mild" });
  for (const type of ["now", "later"]) {
    await context.test(`by a pause, if the call fails ${type}`, async () => {
      assert.ok((await flood("mild", type)).has("slowed"));
      assert.match(await node.metrics(), /rookery_match_players_slowed_total\{module="mild"\} [1-9]/);
    });
  }
  await context.test("with their seat, if the manifest asks for it", async () => {
    publishAs({ name: "strict", failingPlayers: "remove" });
    await flood("strict", "now");
    assert.match(await node.metrics(), /rookery_match_players_removed_total\{module="strict"\} 1/);
  });
  await context.test("but not for rounding", async () => {
    const match = await ana.join(await ana.create("mild"));
    const heard = new Promise((resolve) => match.on("data", resolve));
    await match.send({ type: "steer", x: 1.0000000000000002 });
    await match.send({ type: "now", to: String(match.seat) });
    assert.equal(await heard, 1);
  });
});
