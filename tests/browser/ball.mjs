// Tests the template `physics` in a browser, with the commands of its README: prediction, a live upgrade and a killed owner.
// It runs in `rookery dev`, whose nodes share one compiled Rapier.
// Usage: node ball.mjs BINARY EMPTY_DIR OUT_DIR

import { appendFileSync, cpSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ARRIVE_MS, eventually, expect, play, Tab } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

const TSC = path.resolve("clients/typescript/node_modules/.bin/tsc");
const EXPOSE = "Object.assign(globalThis, { match, synced, me });\n";

/** In the page: counts the frames in which the ball changes and the things that are removed, and notes the sizes of the ball. */
function watchBall() {
  globalThis.flight = { frames: 0, resets: 0, sizes: [] };
  synced.on("things", {
    remove: () => flight.resets++,
    change({ kind, size }) {
      if (kind !== "ball") return;
      flight.frames += 1;
      if (!flight.sizes.includes(size)) flight.sizes.push(size);
    },
  });
}

/** In the page: steers towards the middle of the pitch, in each animation frame until the ball has moved. */
function runToTheMiddle() {
  const { x, y, vx, vy } = me.row;
  const [right, down, isDone] = [-x - 10 * vx, -y - 10 * vy, flight.frames > 0];
  for (const [code, isHeld] of Object.entries({ KeyD: right > 0, KeyA: right < 0, KeyS: down > 0, KeyW: down < 0 })) {
    dispatchEvent(new KeyboardEvent(isHeld && !isDone ? "keydown" : "keyup", { code }));
  }
  if (!isDone) requestAnimationFrame(runToTheMiddle);
}

await play("ball.mjs", Tab, 400, async (stage, { first: binary, second: dir, out }) => {
  const { check } = stage;
  const shop = new Workshop(binary, dir);
  await shop.run("rookery new ball --template physics && cd ball && npm ci --no-audit --no-fund --prefer-offline");
  await check("the template `physics` passes its tests and the type checker", async () => {
    const said = await shop.run(`cd ball && rookery test && ${TSC}`);
    expect(said.includes("7 passed"), said);
  });
  await check("Rapier's objects are saved with the fields", async () => {
    cpSync("tests/games/packages/saving.js", path.join(shop.dir, "ball/saving/saving.js"));
    const suite = 'import RAPIER from "@dimforge/rapier2d"; import { testSaving } from "./saving.js"; testSaving(RAPIER);';
    writeFileSync(path.join(shop.dir, "ball/saving/saving.test.js"), suite);
    const said = await shop.run("cd ball && rookery test saving");
    expect(said.includes(" 0 failed"), said);
  });
  appendFileSync(path.join(shop.dir, "ball/client/main.ts"), EXPOSE);
  // This ball never comes to rest and never counts as a goal, so it is in flight however long a step of the test takes.
  shop.edit("ball/match.ts", "bounce: 0.9, drag: 0.7", "bounce: 1, drag: 0");
  shop.edit("ball/match.ts", "setRestitution(0.8)", "setRestitution(1).setFriction(0)");
  shop.edit("ball/match.ts", "of CRATES)", "of CRATES.slice(0, 0))");
  shop.edit("ball/match.ts", "of BARS)", "of BARS.slice(0, 0))");
  shop.edit("ball/match.ts", "scorer && !this.state.cheer", "false");
  const dev = shop.start("cd ball && exec rookery dev --nodes 3 --port 0");
  const [, ops, url] = await dev.says(/ops=(\S+)\n(?:.*\n)*?open (\S+)\/dev/);
  const tab = await stage.tab("Rook", { viewport: { width: 560, height: 400 } });
  const { page } = tab;
  await page.goto(`${url}/?name=Rook`);
  await page.waitForFunction(() => globalThis.me?.row, null, { timeout: 3 * ARRIVE_MS });
  const until = (what, isDone, argument) => eventually(what, () => page.evaluate(isDone, argument), ARRIVE_MS);
  const hold = async (key, what, isDone) => {
    await page.keyboard.down(key);
    await until(what, isDone).finally(() => page.keyboard.up(key));
  };
  const fliesOn = async () => {
    const { frames } = await page.evaluate(() => flight);
    await until("the ball moves in 60 more frames", (least) => flight.frames >= least, frames + 60);
    expect((await page.evaluate(() => flight.resets)) === 0, "the ball was put back");
  };

  await check("a player who meets nothing is predicted without a correction", async () => {
    await hold("KeyA", "the player is at the left edge", () => synced.state.runners.get(match.seat).x < -13.8);
    await hold("KeyS", "the player is in the corner", () => synced.state.runners.get(match.seat).y > 8.3);
    const [predictions, mispredictions] = await page.evaluate(() => [me.predictions, me.mispredictions]);
    expect(predictions > 0 && mispredictions === 0, `${mispredictions} of ${predictions} were wrong`);
  });
  await check("a kick sets the ball going", async () => {
    await page.evaluate(watchBall);
    await page.keyboard.down("Space");
    await page.evaluate(runToTheMiddle);
    await fliesOn();
  });
  await check("a saved constant changes the ball in flight", async () => {
    const saved = Date.now();
    shop.edit("ball/match.ts", "size: 0.5", "size: 1");
    await eventually(() => `the ball has grown: ${dev.output}`, () => page.evaluate(() => String(flight.sizes) === "0.5,1"), 3 * ARRIVE_MS);
    console.log(`      on the page ${Date.now() - saved} ms after the file was saved`);
    await fliesOn();
    await page.screenshot({ path: path.join(out, "ball.png") });
  });
  await check("the ball flies on when its owner is killed", async () => {
    const id = await page.evaluate(() => match.id);
    const show = async () => (await fetch(`http://${ops}/v1/matches/${id}`)).json();
    const { owner } = await eventually("the match has a backup", async () => ((shown) => shown.backup && shown)(await show()), ARRIVE_MS);
    const killed = await fetch(`${url}/dev/nodes/${owner.split("-")[1] - 1}/kill`, { method: "POST", headers: { origin: url } });
    expect(killed.ok, `the node was not killed: ${killed.status}`);
    await eventually("another node owns the match", async () => ![owner, undefined].includes((await show().catch(() => ({}))).owner), ARRIVE_MS);
    await fliesOn();
    tab.forgiveNetwork();
  });
  await stage.nobodyComplained();
  await page.close();
  await shop.end();
});
