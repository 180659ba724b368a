// What `scripts/bench smooth` runs: races of the template `realtime` with two players each, through delay lines, on three nodes.
// Usage: node smooth.mjs BINARY SECONDS. It prints a table, and exits with 1 if a limit is exceeded.

import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { buildSync } from "esbuild";
import { WebSocket } from "ws";
import { Cluster, eventually } from "./cluster.mjs";
import { delayLine } from "./delay-line.mjs";

/** @typedef {{ name: string, module?: string, jitterMs?: number, burst?: number, clock?: number, kills?: boolean }} Case */

const [EVEN_MIN, WRONG_MAX, DELAY_MS, FRAME_MS] = [0.97, 0.01, 100, 1000 / 60];
/** @type {Case[][]} The cases of a group are played at the same time. */
const GROUPS = [
  [
    { name: "no jitter, without a pace", module: "unpaced", jitterMs: 0 },
    { name: "no jitter", jitterMs: 0 },
    { name: "0 to 40 ms of jitter, without a pace", module: "unpaced" },
    { name: "0 to 40 ms of jitter" },
    { name: "… inputs in bursts of five", burst: 5 },
    { name: "… a clock that runs 2 % fast", clock: 1.02 },
    { name: "… a clock that runs 2 % slow", clock: 0.98 },
  ],
  [{ name: "… the owner is killed", kills: true }],
];

const [binary, seconds] = [resolve(process.argv[2]), Number(process.argv[3])];
const dir = mkdtempSync(join(tmpdir(), "rookery-smooth-"));
const rookery = (...words) => execFileSync(binary, words, { cwd: dir, stdio: ["ignore", "ignore", "inherit"] });
const load = (code) => import(`data:text/javascript;base64,${Buffer.from(code).toString("base64")}`);
const asset = (name) => load(readFileSync(new URL(`../../node/assets/${name}`, import.meta.url)));
const { sync } = await asset("state.js");
const { Rookery } = await asset("client.js");

rookery("new", "race", "--lang", "ts", "--template", "realtime");
const entryPoints = [join(dir, "race/shared/driving.ts")];
const { autopilot, drive, STEP_HZ } = await load(buildSync({ entryPoints, bundle: true, format: "esm", write: false }).outputFiles[0].text);
const TICK_MS = 1000 / STEP_HZ;

/**
 * A socket that holds inputs back until it has so many.
 * @param {number} burst
 */
function socketOf(burst) {
  return class extends WebSocket {
    #held = [];

    send(data) {
      if (typeof data === "string") return super.send(data);
      if (this.#held.push(data) >= burst) for (const held of this.#held.splice(0)) super.send(held);
    }
  };
}

/**
 * Drives one car as a page does, in frames of 60 Hz, and watches the other. Returns a function that stops and gives the counts.
 * @param {object} match
 * @param {number} clock
 */
async function play(match, clock) {
  const synced = await sync(match);
  await eventually("the race begins", () => synced.state.racers.size === 2 && synced.state.laps > 0 && synced.state.countdown === 0);
  const me = synced.predict("racers", match.seat, drive);
  const counts = { ticks: 0, even: 0, shown: 0, delayMs: 0, pauseMs: 0 };
  const [, other] = [...synced.state.racers].find(([seat]) => seat !== match.seat);
  const sent = [];
  let before;
  synced.subscribe(() => {
    const [nowMs, own] = [performance.now(), synced.state.racers.get(match.seat)];
    // The predicted place after an input says which one a frame shows.
    const shown = sent.findIndex(({ x, y }) => x === own.x && y === own.y);
    for (const { atMs } of sent.splice(0, shown + 1))
      Object.assign(counts, { shown: counts.shown + 1, delayMs: counts.delayMs + nowMs - atMs });
    if (before) {
      // A step moves a car by its new speed. A tick that moves nothing brings no frame, but one that does not happen is not counted.
      const isStep = Math.abs(other.x - before.x - other.vx) < 0.07 && Math.abs(other.y - before.y - other.vy) < 0.07;
      const ticks = Math.round((synced.time - before.time) / TICK_MS);
      counts.ticks += ticks * TICK_MS > 500 ? 1 : Math.max(ticks, 1);
      counts.even += Number(isStep && (other.x !== before.x || other.y !== before.y));
      counts.pauseMs = Math.max(counts.pauseMs, nowMs - before.atMs);
    }
    if (before || other.vx !== 0) before = { ...other, time: synced.time, atMs: nowMs };
  });
  let isStopped = false;
  (async () => {
    for (let frameMs = performance.now(); !isStopped; await sleep(Math.max(0, frameMs - performance.now()))) {
      frameMs = Math.max(frameMs + FRAME_MS, performance.now());
      me.advance(performance.now() * clock, (car) => {
        if (sent.length > 0) Object.assign(sent.at(-1), { x: car.x, y: car.y });
        sent.push({ atMs: performance.now() });
        return autopilot(car);
      });
    }
  })();
  return () => {
    isStopped = true;
    return { ...counts, predictions: me.predictions, wrong: me.mispredictions };
  };
}

/**
 * Plays one race, and returns its row of the table.
 * @param {Cluster} cluster
 * @param {Case} which
 */
async function race({ nodes }, { name, module = "race", jitterMs = 40, burst = 1, clock = 1, kills = false }) {
  const [gateway, owner] = nodes;
  const url = await delayLine(gateway.client, DELAY_MS, jitterMs);
  const games = [0, 1].map(() => new Rookery(url, { WebSocket: socketOf(burst) }));
  await Promise.all(games.map((game) => game.guest()));
  const id = await games[0].create(module);
  const show = () => gateway.ask(`/v1/matches/${id}`);
  if ((await show()).owner !== owner.name) await gateway.ask(`/v1/matches/${id}/move`, { to: owner.name });
  await eventually("the match has a backup", async () => (await show()).backup);
  // With a wrong clock, only one of the two has it.
  const stops = await Promise.all(games.map(async (game, index) => play(await game.join(id), index === 0 ? clock : 1)));
  await sleep(seconds * 500);
  if (kills) await owner.stop("SIGKILL");
  await sleep(seconds * 500);
  const all = stops.map((stop) => stop());
  for (const game of games) game.close();
  const even = Math.min(...all.map(({ even, ticks }) => even / ticks));
  const wrong = Math.max(...all.map(({ wrong, predictions }) => wrong / predictions));
  const delayMs = (all[0].delayMs + all[1].delayMs) / (all[0].shown + all[1].shown);
  const pauseMs = Math.max(...all.map(({ pauseMs }) => pauseMs));
  const percent = (share) => `${(100 * share).toFixed(1)} %`;
  if (module === "race" && !(even >= EVEN_MIN && wrong < WRONG_MAX)) process.exitCode = 1;
  return { delayMs, row: `| ${name} | ${percent(even)} | ${percent(wrong)} | ${Math.round(delayMs)} ms | ${Math.round(pauseMs)} ms |` };
}

const cluster = await Cluster.start(binary, dir);
try {
  // One long race, since a countdown has no steps.
  const endless = readFileSync(join(dir, "race/match.ts"), "utf8").replace(/LAPS = \d+/, "LAPS = 1000");
  for (const text of [endless, endless.replace("pace: true", "pace: false").replace('name: "race"', 'name: "unpaced"')]) {
    writeFileSync(join(dir, "race/match.ts"), text);
    rookery("module", "publish", "race/match.ts", "--ops", cluster.nodes[0].ops);
  }
  console.log("| 100 ms each way, and | even ticks | wrong predictions | from input to frame | longest pause |");
  console.log("| --- | --- | --- | --- | --- |");
  const races = [];
  for (const group of GROUPS) races.push(...(await Promise.all(group.map((which) => race(cluster, which)))));
  for (const { row } of races) console.log(row);
  // Without jitter, the pace may add one step.
  if (!(races[1].delayMs - races[0].delayMs <= TICK_MS)) process.exitCode = 1;
} finally {
  await cluster.stop("SIGKILL");
  rmSync(dir, { recursive: true, force: true });
}
process.exit();
