// Tests watching and replaying the templates `arena` and `physics` in `rookery dev`, through each one's link and page controls.
// Also shows a watcher the page of `realtime`, and that of `turn-based` between two rounds.
// Usage: node watch.mjs BINARY EMPTY_DIR OUT_DIR

import { appendFileSync } from "node:fs";
import path from "node:path";
import { ARRIVE_MS, eventually, expect, play, Tab } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

const EXPOSE = "Object.assign(globalThis, { match, synced, me });\n";
// The player scores one goal, and then stands still.
const STRIKER = `import { autopilot } from "../shared/autopilot.ts";
  globalThis.replayed = () => goal;
  globalThis.strike = (runner) => (synced.state.goals.red + synced.state.goals.blue ? undefined : autopilot(runner, synced.state.things.get(0)));`;

class GameTab extends Tab {
  async open(url) {
    await this.page.goto(url);
    await this.until("the page has its match", () => !!globalThis.synced);
    return this;
  }

  until(what, isDone, argument) {
    const seen = async () => `${what}; ${this.name} says “${await this.page.innerText("body")}” ${this.complaints}`;
    return eventually(seen, () => this.page.evaluate(isDone, argument), ARRIVE_MS);
  }

  linkOf(name) {
    return this.page.getByRole("link", { name }).evaluate((link) => link.href);
  }

  press(name) {
    return this.page.getByRole("button", { name }).click();
  }

  /** Waits until a pixel of the canvas has this colour. `x` and `y` are fractions of the canvas's width and height. */
  shows(what, x, y, colour) {
    const hasColour = ([x, y, colour]) => {
      // The browser warns of a canvas that is read often, so this reads a copy.
      const copy = new OffscreenCanvas(1, 1).getContext("2d");
      copy.drawImage(field, -Math.floor(x * field.width), -Math.floor(y * field.height));
      return String(copy.getImageData(0, 0, 1, 1).data.slice(0, 3)) === String(colour);
    };
    return this.until(what, hasColour, [x, y, colour]);
  }
}

async function arena({ check }, shop, open, shoot) {
  await shop.run("rookery new swarm --template arena");
  appendFileSync(path.join(shop.dir, "swarm/client/main.ts"), EXPOSE);
  const [, url] = await shop.start("cd swarm && exec rookery dev --port 0").says(/open (\S+)\/dev/);
  const pilot = await open("the pilot", `${url}/?name=Rook`);
  const { id, seat } = await pilot.page.evaluate(() => ({ id: match.id, seat: match.seat }));
  // The followed ship is in the middle.
  const showsShip = (tab) => tab.shows("a ship's hull is drawn", 0.5, 0.5, [11, 16, 38]);
  const ownShip = () => JSON.stringify(synced.state.ships.get(match.seat));

  await check("`arena` is watched by its link, behind the match, from the seat of any pilot", async () => {
    const link = await pilot.linkOf("Link to watch");
    expect(!link.includes(id), "the link has the match's id");
    const fan = await open("the watcher", link);
    await fan.until("it follows the pilot", (seat) => match.seat === seat && synced.state.ships.has(seat), seat);
    await showsShip(fan);
    await fan.page.getByText("1 watching, 2 s behind").waitFor();
    await fan.until("the bots have come", () => match.viewable.length === 31);
    await fan.press("Next pilot");
    await fan.until("it follows a bot", () => match.players.get(match.seat).role === "bot" && synced.state.ships.has(match.seat));
    const before = await fan.page.evaluate(ownShip);
    await eventually("the bot flies", async () => (await fan.page.evaluate(ownShip)) !== before, ARRIVE_MS);
    expect((await pilot.page.evaluate(() => match.players.size)) === 31, "the watcher has a seat");
    await shoot(fan, "arena-watched");
    await fan.page.close();
  });
  await check("`arena` is replayed, and a seek shows the ships that the pilot had then", async () => {
    const near = () => {
      const { ships } = synced.state;
      const { x, y } = ships.get(match.seat);
      return [synced.time, JSON.stringify([...ships].filter(([, ship]) => Math.hypot(ship.x - x, ship.y - y) < 800).sort(([a], [b]) => a - b))];
    };
    // A late node makes several steps in one millisecond, and a seek shows the last.
    await pilot.page.evaluate(`globalThis.seen = new Map(); synced.subscribe(() => seen.size < 2 && seen.set(...(${near})()))`);
    const [time, ships] = await pilot.until("two frames come", () => seen.size === 2 && [...seen][0]);
    await shoot(pilot, "arena-played");
    const fan = await open("the replay", await pilot.linkOf("Replay"));
    await fan.until("it plays", (seat) => match.seat === seat && match.time > match.start + 500, seat);
    await fan.until("the slider reaches that time", (time) => document.querySelector("#time").max > time, time);
    await fan.press("Pause");
    await fan.page.getByRole("slider").fill(String(time));
    await fan.until("the seek is done", (time) => !match.isLoading && synced.shownTime === time, time);
    const [, replayed] = await fan.page.evaluate(near);
    expect(replayed === ships, `the replay has ${replayed}, and the pilot had ${ships}`);
    await showsShip(fan);
    await shoot(fan, "arena-replayed");
    await fan.page.setViewportSize({ width: 390, height: 700 });
    await fan.press("Play");
    await fan.until("it plays on", (time) => synced.shownTime > time + 300, time);
    await shoot(fan, "arena-phone");
  });
}

async function physics({ check }, shop, open, shoot) {
  await shop.run("rookery new ball --template physics && cd ball && npm ci --no-audit --no-fund --prefer-offline");
  appendFileSync(path.join(shop.dir, "ball/client/main.ts"), EXPOSE + STRIKER);
  shop.edit("ball/client/main.ts", "nowMs, readControls", "nowMs, strike");
  shop.edit("ball/match.ts", "of CRATES)", "of CRATES.filter(({ y }) => Math.abs(y) > 2))");
  const [, url] = await shop.start("cd ball && exec rookery dev --port 0").says(/open (\S+)\/dev/);
  const player = await open("the player", `${url}/?name=Rook`);
  const fan = await open("the fan", await player.linkOf("Link to watch"));
  const showsKickOff = (tab) => tab.shows("the ball is drawn in the middle", 0.5, 0.5, [20, 32, 28]);

  await check("`physics` is watched by its link, and the watcher sees a goal", async () => {
    await fan.until("a goal and the next kick-off", () => synced.state.goals.red + synced.state.goals.blue === 1 && !synced.state.cheer);
    await showsKickOff(fan);
    expect(await fan.page.evaluate(() => match.seat === 0 && synced.state.runners.size === 1), "the watcher plays");
    await shoot(fan, "physics-watched");
  });
  async function replaysGoal(tab) {
    await tab.press("Replay the last goal");
    await tab.until("the replay plays", () => replayed()?.replay.isPlaying && !replayed().replay.pause());
    await tab.page.evaluate(() => {
      const { replay, synced } = replayed();
      synced.onField("cheer", (cheer) => cheer && replay.pause());
      replay.play();
    });
    await tab.until("it has the goal", () => replayed().synced.state.cheer);
    const { x, y } = await tab.page.evaluate(() => replayed().synced.at().things.get(0));
    expect(Math.abs(x) > 10, `the ball is at ${x}`);
    await tab.shows("the ball is drawn at the goal", 0.5 + x / 29, 0.5 + y / 18, [20, 32, 28]);
    await shoot(tab, `physics-replayed-${tab.name.slice(4)}`);
    await tab.page.evaluate(() => replayed().replay.play());
    await tab.until("the page is back at the live match", () => !replayed() && !match.isOver);
    await showsKickOff(tab);
  }
  await check("a player replays the last goal while the match goes on", () => replaysGoal(player));
  await check("a watcher who has come later finds that goal by its mark", async () => replaysGoal(await fan.open(fan.page.url())));
}

async function realtime({ check }, shop, open) {
  await shop.run("rookery new race --lang ts --template realtime");
  const watching = '(location.hash ? game.watch(location.hash.slice(1)) : game.quick(name));\nmatch.on("watchers", (count) => (globalThis.count = count))';
  shop.edit("race/client/main.ts", "game.quick<Types>(name)", watching);
  appendFileSync(path.join(shop.dir, "race/client/main.ts"), "Object.assign(globalThis, { game, match, synced });\n");
  const [, url] = await shop.start("cd race && exec rookery dev --port 0").says(/open (\S+)\/dev/);
  const racer = await open("the racer", `${url}/`);
  const fan = await open("the only watcher", `${url}/#${await racer.page.evaluate(() => game.linkTo(match))}`);
  await check("the only watcher hears the size of the audience", () => fan.until("the event has come", () => globalThis.count === 1));
  await check("`realtime` tells a viewer without a seat that they watch", () =>
    fan.until("the race runs", () => document.querySelector("#status").textContent === "You are watching"));
}

async function turnBased({ check }, shop, open) {
  await shop.run("rookery new boxes --lang ts --template turn-based");
  // The first round never begins, so it is nobody's turn.
  shop.edit("boxes/match.ts", "=== 2) this.beginRound(ctx);", "=== 2) return;");
  appendFileSync(path.join(shop.dir, "boxes/client/main.ts"), "Object.assign(globalThis, { synced });\n");
  const [, url] = await shop.start("cd boxes && exec rookery dev --port 0").says(/open (\S+)\/dev/);
  await open("the first player", `${url}/`);
  const late = await open("the second player", `${url}/`);
  await check("`turn-based` has a status for a viewer who comes between two rounds", () =>
    late.until("it is shown", () => document.querySelector("#status").textContent === "The next round begins soon"));
}

await play("watch.mjs", GameTab, 480, async (stage, { first: binary, second: dir, out }) => {
  const shop = new Workshop(binary, dir);
  const open = async (name, url) => (await stage.tab(name, { viewport: { width: 720, height: 480 } })).open(url);
  const shoot = ({ page }, name) => page.screenshot({ path: path.join(out, `watch-${name}.png`) });
  for (const template of [arena, physics, realtime, turnBased]) {
    await template(stage, shop, open, shoot);
    for (const { page } of stage.tabs) await page.close();
    await shop.end();
  }
  await stage.nobodyComplained();
});
