// Tests the template `realtime` over a slow connection with jitter: each animation frame must draw one sprite for each visible row.

import { appendFileSync, cpSync } from "node:fs";
import path from "node:path";
import { Relay } from "../rig/relay.mjs";
import { ARRIVE_MS, eventually, expect } from "./stage.mjs";

const [DELAY_MS, JITTER_MS] = [100, 40];
/** How many cars must come and go before the owner is killed, and as many after the take-over. */
const VISITS = 8;
/** Code that exposes the page's objects to the test as globals. It is the only change to the template. */
const EXPOSE = "Object.assign(globalThis, { game, match, synced, sprites, Sprite });\n";

/** In the page: compares the sprites that each animation frame has drawn with the rows that `at` gave it. */
function audit() {
  const counts = { frames: 0, adds: 0, removes: 0, bareRows: 0, straySprites: 0, wrongByOn: 0 };
  // What sprites would be if they followed the newest frame. It shows that the comparison can fail.
  const byOn = new Set();
  synced.on("racers", { add: (_, seat) => byOn.add(seat), remove: (_, seat) => byOn.delete(seat) });
  let [drawn, last] = [[], [...sprites.values()]];
  const [draw, at] = [Sprite.prototype.draw, synced.at.bind(synced)];
  Sprite.prototype.draw = function () {
    drawn.push(this);
    draw.call(this);
  };
  const compare = (racers) => {
    const rows = [...racers.values()];
    counts.frames += 1;
    counts.bareRows += rows.filter((row) => drawn.filter(({ car }) => car === row).length !== 1).length;
    counts.straySprites += drawn.filter(({ car }) => !rows.includes(car)).length;
    counts.adds += drawn.filter((sprite) => !last.includes(sprite)).length;
    counts.removes += last.filter((sprite) => !drawn.includes(sprite)).length;
    counts.wrongByOn += Number(byOn.size !== racers.size || [...byOn].some((seat) => !racers.has(seat)));
    [drawn, last] = [[], drawn];
  };
  synced.at = (nowMs) => {
    const scene = at(nowMs);
    // This runs when the page's callback for the frame has returned.
    queueMicrotask(() => compare(scene.racers));
    return scene;
  };
  globalThis.counts = counts;
}

/** In the page: three more players keep joining the race and leaving it, at once or after a while. */
function visit(url) {
  for (const stayMs of [0, 150, 600]) {
    const visitor = new game.constructor(url);
    (async () => {
      await visitor.guest(`Guest ${stayMs}`);
      for (;;) {
        // A join may be refused while the match has no owner.
        const seat = await visitor.join(match.id).catch(() => undefined);
        await new Promise((resolve) => setTimeout(resolve, seat ? stayMs : 200));
        await seat?.leave().catch(() => {});
      }
    })();
  }
}

/** Plays on three running nodes, which serve `pageDir`, and kills one. */
export async function playSprites(stage, shop, { nodes }, pageDir) {
  const [gateway, other] = nodes;
  const url = `${(await Relay.open(gateway.client, { rttMs: 2 * DELAY_MS, jitterMs: JITTER_MS })).url}/`;
  await shop.run("rookery new race --lang ts --template realtime");
  appendFileSync(path.join(shop.dir, "race/client/main.ts"), EXPOSE);
  await shop.run(`rookery build race --no-compile && rookery module publish race/race.wasm --ops ${gateway.ops}`);
  cpSync(path.join(shop.dir, "race/dist"), pageDir, { recursive: true });

  const { page } = await stage.tab("the racer", { viewport: { width: 480, height: 400 } });
  await page.goto(`${url}?name=Rook`);
  await page.waitForFunction(() => globalThis.sprites?.size === 1, null, { timeout: 3 * ARRIVE_MS });
  const id = await page.evaluate(() => match.id);
  const show = () => gateway.ask("GET", `matches/${id}`);
  await gateway.handOver(id, other);
  await page.evaluate(audit);
  await page.evaluate(visit, url);
  await page.keyboard.down("ArrowUp");

  await stage.check("no frame of `realtime` shows a row without its sprite or a sprite without its row, also through a killed owner", async () => {
    const count = () => page.evaluate(() => counts);
    const visits = async () => {
      const { removes } = await count();
      await eventually(`${VISITS} cars come and go`, async () => (await count()).removes >= removes + VISITS, ARRIVE_MS);
    };
    await visits();
    const isSafe = (shown) => shown.backup && shown.owner !== gateway.name && shown;
    const { owner } = await eventually("the match has a backup", async () => isSafe(await show()), ARRIVE_MS);
    await nodes.find(({ name }) => name === owner).kill();
    await eventually("another node owns the match", async () => ![owner, undefined].includes((await show().catch(() => ({}))).owner), ARRIVE_MS);
    await visits();
    const { frames, adds, removes, bareRows, straySprites, wrongByOn } = await count();
    console.log(`      ${frames} frames, ${adds} adds, ${removes} removes; by \`on\` ${wrongByOn} frames would be wrong`);
    expect(bareRows === 0 && straySprites === 0, `${bareRows} rows without a sprite, ${straySprites} sprites without a row`);
    expect(wrongByOn > 0, "the comparison does not tell `on` from `onShown`");
  });
  await page.close();
}
