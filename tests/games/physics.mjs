// What `scripts/bench physics` runs: ten replicated rooms of the template `physics`, on three nodes that share their cores.
// Usage: node physics.mjs BINARY SECONDS NODES_CORES PLAYERS_CORES. It prints a table, and exits with 1 if the limit is missed.

import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync } from "node:fs";
import { homedir, tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { buildSync } from "esbuild";
import { WebSocket } from "ws";
import { Cluster, eventually } from "./cluster.mjs";

const [ROOMS, PLAYERS, TICKS_MIN, WARMUP_MS] = [10, 4, 59, 5000];

const [binary, seconds, nodesCores, playersCores] = [resolve(process.argv[2]), Number(process.argv[3]), ...process.argv.slice(4)];
const dir = mkdtempSync(join(tmpdir(), "rookery-physics-"));
const game = join(dir, "ball");
const command = (cwd, program, ...words) => execFileSync(program, words, { cwd, stdio: ["ignore", "ignore", "inherit"] });
const moveTo = (cores) => command(dir, "taskset", "--all-tasks", "--cpu-list", "--pid", cores, String(process.pid));
const load = (code) => import(`data:text/javascript;base64,${Buffer.from(code).toString("base64")}`);
const asset = (name) => load(readFileSync(new URL(`../../node/assets/${name}`, import.meta.url)));
const shared = (name) =>
  load(buildSync({ entryPoints: [join(game, "shared", name)], bundle: true, format: "esm", write: false }).outputFiles[0].text);

command(dir, binary, "new", "ball", "--template", "physics");
command(game, "npm", "ci", "--no-audit", "--no-fund", "--prefer-offline");
const [{ sync }, { Rookery }] = [await asset("state.js"), await asset("client.js")];
const [{ autopilot }, { run, STEP_HZ }] = [await shared("autopilot.ts"), await shared("running.ts")];

/**
 * Plays as the template's bot does. Returns its `step`, and `take`, which gives the counts since it was last called.
 * @param {object} match
 */
async function play(match) {
  const synced = await sync(match);
  const me = synced.predict("runners", match.seat, run);
  const fresh = () => ({ ticks: 0, moved: 0, delaysMs: [], gapsMs: [] });
  const placeOf = ({ x, y, vx, vy }) => `${x} ${y} ${vx} ${vy}`;
  const sent = [];
  let [counts, last] = [fresh(), {}];
  for (const table of ["runners", "things"]) synced.on(table, { change: () => counts.moved++ });
  synced.subscribe(() => {
    if (synced.time === last.time) return;
    const [nowMs, own] = [performance.now(), placeOf(synced.state.runners.get(match.seat))];
    counts.ticks += 1;
    counts.gapsMs.push(nowMs - last.atMs);
    // The predicted place after an input says which one a frame shows. After a collision none has it, until the page has replayed them.
    const shown = own === last.own ? -1 : sent.findIndex(({ place }) => place === own);
    if (shown >= 0) counts.delaysMs.push(nowMs - sent.splice(0, shown + 1).at(-1).atMs);
    last = { time: synced.time, atMs: nowMs, own };
  });
  const readControls = (runner) => {
    if (sent.length > 0) sent.at(-1).place = placeOf(runner);
    if (sent.push({ atMs: performance.now() }) > STEP_HZ) sent.shift();
    const { x, y } = synced.state.things.get(0);
    return autopilot(runner, { x, y: y + 0.4 * Math.sin(Date.now() / 700 + match.seat) });
  };
  const take = () => {
    const taken = counts;
    counts = fresh();
    return taken;
  };
  return { step: () => me.advance(performance.now(), readControls), take };
}

/**
 * Reads the nodes' metrics, and returns a function that sums a family over its labels and the nodes.
 * @param {Cluster} cluster
 */
async function metricsOf({ nodes }) {
  const lines = (await Promise.all(nodes.map((node) => node.ask("/metrics")))).join("\n").split("\n");
  return (name) => {
    const series = lines.filter((line) => line.split(/[{ ]/)[0] === `rookery_${name}`);
    if (series.length === 0) throw new Error(`no node has the metric rookery_${name}`);
    return series.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  };
}

// `module publish` compiles Rapier. The nodes take that code, as those of `rookery dev` do.
const engines = join(process.env.XDG_CACHE_HOME || join(homedir(), ".cache"), "rookery/engines");
mkdirSync(engines, { recursive: true });
// They inherit their cores, and choose their number of threads by them.
moveTo(nodesCores);
const cluster = await Cluster.start(binary, dir, (name) => {
  mkdirSync(join(dir, name));
  symlinkSync(engines, join(dir, name, "engines"));
  return { ROOKERY_LIMITS__ACCOUNTS: "1000/s burst 1000" };
});
try {
  moveTo(playersCores);
  const { nodes } = cluster;
  command(game, binary, "module", "publish", "match.ts", "--ops", nodes[0].ops);
  const [ids, players] = [[], []];
  for (let index = 0; index < ROOMS * PLAYERS; index++) {
    const client = new Rookery(`http://${nodes[index % nodes.length].client}`, { WebSocket });
    await client.guest();
    if (index % PLAYERS === 0) ids.push(await client.create("ball"));
    players.push(await play(await client.join(ids.at(-1))));
  }
  const haveBackups = async () => (await Promise.all(ids.map((id) => nodes[0].ask(`/v1/matches/${id}`)))).every(({ backup }) => backup);
  await eventually("every room has a backup", haveBackups);
  // Players' frames are not in step with each other.
  for (const { step } of players) setTimeout(() => setInterval(step, 1000 / STEP_HZ), (Math.random() * 1000) / STEP_HZ);
  await sleep(WARMUP_MS);

  const look = async () => ({ sum: await metricsOf(cluster), atMs: performance.now(), counts: players.map(({ take }) => take()) });
  const before = await look();
  await sleep(seconds * 1000);
  const { sum, atMs, counts } = await look();
  if (!(await haveBackups())) throw new Error("a room has lost its backup");

  const took = (atMs - before.atMs) / 1000;
  const grown = (name) => sum(name) - before.sum(name);
  const total = (name) => counts.reduce((all, one) => all + one[name], 0);
  const quantiles = (name) => {
    const sorted = Float64Array.from(counts.flatMap((one) => one[name])).sort();
    return [0.5, 0.99].map((share) => `${sorted[Math.floor(share * sorted.length)]?.toFixed(1)} ms`).join(", ");
  };
  const ticks = Math.min(...counts.map((one) => one.ticks)) / took;
  const roomTicks = grown("match_tick_late_seconds_count");
  const rows = {
    [`ticks a second that reach the worst-served player (at least ${TICKS_MIN})`]: ticks.toFixed(1),
    "bodies that move in a tick": (total("moved") / total("ticks")).toFixed(1),
    "load of the nodes' core": `${((100 * grown("cpu_seconds_total")) / took).toFixed(0)} %`,
    "the nodes' CPU time for a tick of a room": `${((1000 * grown("cpu_seconds_total")) / roomTicks).toFixed(2)} ms`,
    "of that in match logic, with the inputs": `${((1000 * grown("match_event_seconds_sum")) / roomTicks).toFixed(2)} ms`,
    "lateness of a tick, mean": `${((1000 * grown("match_tick_late_seconds_sum")) / roomTicks).toFixed(1)} ms`,
    "from input to frame: median, 99th percentile": quantiles("delaysMs"),
    "between two frames: median, 99th percentile": quantiles("gapsMs"),
    "backup traffic of a room": `${(grown("replication_bytes_total") / took / ROOMS / 1000).toFixed(0)} kB/s`,
  };
  console.log(`| ${ROOMS} replicated rooms of ${PLAYERS} players | |\n| --- | --- |`);
  for (const [name, figure] of Object.entries(rows)) console.log(`| ${name} | ${figure} |`);
  if (!(ticks >= TICKS_MIN)) process.exitCode = 1;
} finally {
  await cluster.stop("SIGKILL");
  rmSync(dir, { recursive: true, force: true });
}
process.exit();
