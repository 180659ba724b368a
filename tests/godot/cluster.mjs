// Two players in Godot and one in Chromium race on three nodes, each over a slow connection with jitter, through a live upgrade, a killed
// owner and a killed gateway.
//
// Usage: GODOT=path/to/godot node tests/godot/cluster.mjs BINARY EMPTY_DIR OUT_DIR

import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { play, Tab } from "../browser/stage.mjs";
import { Cluster } from "../rig/cluster.mjs";
import { Relay } from "../rig/relay.mjs";
import { eventually, expect, Game, WAIT_MS } from "./engine.mjs";

const [DELAY_MS, JITTER_MS, PHASE_MS] = [100, 40, 30_000];
const [EVEN_MIN, WRONG_MAX, BACKWARDS_MAX] = [0.97, 0.01, 0.1];
/**
 * Returns the source of an expression that adds an input to an order-dependent checksum. The match and each client use it on a player's
 * inputs.
 */
const fold = (sum, input) => `(${sum} * 31 + Math.round(${input}.turn * 100) + 101) % 1000003`;
const COUNT_IN_PAGE = `
import { autopilot } from "../shared/driving.ts";
const sent = { inputs: 0, sum: 0, isDriving: false };
function readAndCount(car) {
  if (!sent.isDriving) return undefined;
  const input = autopilot(car);
  Object.assign(sent, { inputs: sent.inputs + 1, sum: ${fold("sent.sum", "input")} });
  return input;
}
Object.assign(globalThis, { match, synced, me, sent });
`;

/** Edits the template into an endless race that counts each player's inputs. */
function prepare(game) {
  game.edit("match.ts", "LAPS = 3", "LAPS = 1000");
  game.edit("shared/state.ts", "wins: t.int(),", "wins: t.int(), inputs: t.int(), sum: t.int(),");
  game.edit("match.ts", "wins: 0,", "wins: 0, inputs: 0, sum: 0,");
  game.edit("match.ts", "Racer.step(", `racer.inputs += 1; racer.sum = ${fold("racer.sum", "input")}; Racer.step(`);
  game.edit("client/main.ts", "advance(nowMs, readControls)", "advance(nowMs, readAndCount)");
  appendFileSync(join(game.dir, "client/main.ts"), COUNT_IN_PAGE);
  game.rookery("build");
}

/**
 * Starts three nodes that players reach only through slow relays, even when they resume on another node. Each node's `line` is the URL of
 * its relay.
 */
async function startFarAway(game) {
  const settings = { "node.page_dir": join(game.dir, "dist"), "cluster.direct": "false" };
  const cluster = await Cluster.ofThree({ binary: game.binary, dir: game.work, settings });
  for (const node of cluster.nodes) {
    const relay = await Relay.open(node.client, { rttMs: 2 * DELAY_MS, jitterMs: JITTER_MS });
    node.line = `${relay.url}/`;
    node.settings["advertise.client"] = relay.address;
  }
  return cluster.start();
}

await play("cluster.mjs", Tab, 400, async (stage, { first: binary, second: work }) => {
  const game = new Game(binary, work);
  prepare(game);
  await game.audit();
  const cluster = await startFarAway(game);
  const [one, two, three] = cluster.nodes;
  const ops = ["--ops", two.ops];
  game.rookery("module", "publish", "race.wasm", ...ops);
  game.edit("shared/state.ts", "name: t.text(),", "tyres: t.optional(t.int()), name: t.text(),");
  game.edit("match.ts", "LAPS = 1000", "LAPS = 2000");
  game.rookery("build");

  const players = [];
  for (const node of [one, two]) {
    players.push(game.play("--", `--rookery-url=${node.line}`));
    await players.at(-1).until("it is seated", ({ seat }) => seat);
  }
  const [ana, ben] = players;
  const tab = await stage.tab("the page", { viewport: { width: 320, height: 300 } });
  await tab.page.goto(two.line);
  await ana.until("three cars race", ({ cars, state }) => Object.keys(cars).length === 3 && !state.countdown);
  const id = ana.report.match;
  const show = () => two.ask("GET", `matches/${id}`).catch(() => ({}));
  const hasBackup = () => eventually("the match has a backup", async () => (await show()).backup, WAIT_MS);
  game.rookery("module", "publish", "race.wasm", ...ops);
  for (const node of [one, two]) await node.handOver(id, three);
  await hasBackup();

  await tab.page.waitForFunction(() => globalThis.sent && Object.assign(sent, { isDriving: true }));
  for (const player of players) await player.order("auto");
  await sleep(5000);
  for (const player of players) await player.order("measure");
  const phase = async (name, begin) => {
    await begin();
    await sleep(PHASE_MS);
    const figures = players.map(({ report }) => `${report.even} of ${report.ticks} even, ${report.wrong} of ${report.predictions} wrong`);
    // A round trip is six ticks at least.
    for (const { report } of players) expect(report.ahead >= 6, `only ${report.ahead} inputs are under way: the line is not slow`);
    console.log(`      after ${name}: ${figures.join("; ")}`);
  };

  await stage.check("all play on through an upgrade, a killed owner and a killed gateway", async () => {
    await phase("the upgrade", async () => {
      // The lines run in this process, which must not block.
      await game.start(game.binary, "match", "upgrade", id, ...ops).ended;
      await ana.until("the new schema", ({ state }) => state.laps === 2000 && "tyres" in state.racers[1]);
    });
    await phase("the owner's kill", async () => {
      expect((await show()).owner === three.name, "another node owns the match");
      await three.kill();
      await eventually("a take-over", async () => [one.name, two.name].includes((await show()).owner), WAIT_MS);
    });
    await cluster.start();
    await one.handOver(id, two);
    await hasBackup();
    await phase("the gateway's kill", async () => {
      expect(ana.report.node === one.name, `the gateway is ${ana.report.node}`);
      await one.kill();
      await ana.until("it has resumed", ({ node }) => node !== one.name);
    });
  });

  await stage.check("97 % of ticks move the others evenly, and under 1 % of predictions are wrong", () => {
    for (const { even, ticks, wrong, predictions } of players.map(({ report }) => report)) {
      console.log(`      ${((100 * even) / ticks).toFixed(1)} % even, ${((100 * wrong) / predictions).toFixed(2)} % wrong`);
      expect(ticks > 4000 && even / ticks >= EVEN_MIN && wrong / predictions < WRONG_MAX, "a limit is missed");
    }
  });

  await stage.check("a car that stops, at once or by rolling out, is never drawn backwards", async () => {
    for (const how of ["halt", "coast", "halt", "coast", "halt"]) {
      for (const player of players) await player.order("auto");
      await sleep(2500);
      for (const player of players) await player.order("measure");
      await ana.order(how);
      await sleep(2500);
      const ways = players.map(({ report }) => report.backwards[ana.report.seat]);
      expect(Math.max(...ways) < BACKWARDS_MAX, `after \`${how}\` its driver and the other saw it go back by ${ways.join(" and ")}`);
    }
  });

  await stage.check("the match has applied each input once, and in order", async () => {
    await ben.order("halt");
    const inPage = await tab.page.evaluate(() => ({ ...Object.assign(sent, { isDriving: false }), seat: match.seat }));
    for (const { seat, inputs, sum } of [ana.report, ben.report, inPage]) {
      const isWhole = ({ state: { racers } }) => racers[seat].inputs === inputs && racers[seat].sum === sum;
      await ana.until(`seat ${seat} has made ${inputs} inputs with the sum ${sum}`, isWhole);
      expect(inputs > 2000, `seat ${seat} has made only ${inputs} inputs`);
      console.log(`      seat ${seat}: ${inputs} inputs`);
    }
  });

  await stage.check("the games quit without an error or a leak", () => Promise.all(players.map((player) => player.quit())));
  tab.forgiveNetwork();
  await stage.nobodyComplained();
  await cluster.kill();
});
