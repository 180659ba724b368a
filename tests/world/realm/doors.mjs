// Measures the duration of a transfer between zones, the lateness of ticks, and the load on the database. Each
// case has three nodes and a PostgreSQL of its own. Give both binaries the same optimisation.

import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect, signIn } from "../../launch/client.mjs";
import { percentile } from "../../launch/judge.mjs";
import { machine, ms, table, writePage } from "../../launch/report.mjs";
import { inTime, sleep, until } from "../../rig/waiting.mjs";
import { command } from "../rig/games.mjs";
import { readOptions } from "../rig/options.mjs";
import { Site, say } from "../rig/site.mjs";
import { openCluster, postgres } from "./stage.mjs";

/** @import { Cluster } from "../../rig/cluster.mjs" */
/** @typedef {{ name: string, binary: string }} Build */
/** @typedef {{ from: number, to: number }} Door */

const ZONES = 6;
const DOOR_EVERY_MS = 10_000;
const DOOR_MS = 30_000;
const WARM_UP_MS = 3000;
const ENTERING_AT_ONCE = 20;
/** The size in bytes of the first zone's state, in each kind of world. */
const BYTES = /** @type {Record<string, number>} */ ({ small: 0, large: 5_000_000 });
/**
 * How many milliseconds this build may add to the other one, in the small world, to the median transfer between zones (`door`), and to the mean lateness of
 * ticks (`tick`). The latter is rounded to 1 ms.
 */
const MORE_MAX_MS = { door: 20, tick: 1 };

const numbers = { players: [500, ZONES, 1000], seconds: [20, 2, 600] };
// Unlike the flags of other runs, `--doors` goes with `--write`.
process.argv = process.argv.filter((word) => word !== "--doors");
const options = readOptions({ numbers, programs: ["against"], parts: Object.keys(BYTES), hasTable: true });
/** @type {Build[]} */
const builds = [
  ...(options.against ? [{ name: "the other build", binary: options.against }] : []),
  { name: "this build", binary: options.binary },
];

/** @type {(site: Site, build: Build, world: string) => Promise<import("./game.mjs").Game>} The zones form a ring. */
async function buildHalls({ dir }, { binary }, world) {
  const [source, built, config, compiled] = ["hall.ts", "hall.wasm", "world.toml", "compiled"].map((name) => join(dir, name));
  const zones = Array.from({ length: ZONES }, (_, at) => {
    const params = `{ next = "halls/hall-${(at + 1) % ZONES}", bytes = ${at === 0 ? BYTES[world] : 0} }`;
    return `zones.hall-${at} = { module = "hall", params = ${params} }`;
  });
  writeFileSync(config, ["[worlds.halls]", 'entry = "hall-0"', ...zones].join("\n"));
  cpSync(new URL("hall.ts", import.meta.url), source);
  mkdirSync(compiled);
  await command(binary, "build", source, "--out", built, "--no-compile");
  return { config, modules: [readFileSync(built)], compiled };
}

/** @type {(site: Site, cluster: Cluster) => Promise<any[]>} Returns the players' matches. */
async function enterAll(site, { nodes }) {
  const matches = Array(options.players);
  const lane = async (/** @type {unknown} */ _, /** @type {number} */ first) => {
    for (let at = first; at < matches.length; at += ENTERING_AT_ONCE) {
      const game = connect(nodes[Math.floor(at / ZONES) % nodes.length].url, { learnNodes: false });
      site.onClose(() => game.close());
      await signIn(game, `the device of the player ${at}`);
      matches[at] = await until("a player enters", () => game.enter("halls", null, { zone: `hall-${at % ZONES}` }));
    }
  };
  await Promise.all(Array.from({ length: ENTERING_AT_ONCE }, lane));
  return matches;
}

/** @type {(matches: any[], untilMs: number) => Promise<Door[]>} The players take even turns. A door that fails takes for ever. */
async function walk(matches, untilMs) {
  const beganMs = performance.now();
  /** @type {Door[]} */
  const doors = [];
  const play = async (/** @type {any} */ match, /** @type {number} */ at) => {
    let arrive = () => {};
    match.on("moved", () => arrive());
    for (let dueMs = beganMs + (at * DOOR_EVERY_MS) / matches.length; dueMs < untilMs; dueMs += DOOR_EVERY_MS) {
      await sleep(Math.max(0, dueMs - performance.now()));
      const from = performance.now();
      const moved = new Promise((resolve) => {
        arrive = () => resolve(performance.now());
      });
      match.send("go").catch(() => {});
      doors.push({ from, to: await inTime(DOOR_MS, moved).catch(() => Infinity) });
    }
  };
  await Promise.all(matches.map(play));
  return doors;
}

/** @type {(cluster: Cluster, store: import("./stage.mjs").Store) => Promise<Record<string, number>>} Reads the totals so far. */
async function readTotals({ nodes }, store) {
  const [totals] = await store.rows(
    `select xact_commit + xact_rollback as transactions, pg_snapshot_xmax(pg_current_snapshot())::text::bigint as writing,
       pg_current_wal_lsn() - '0/0' as wal from pg_stat_database where datname = current_database()`,
  );
  totals.atMs = performance.now();
  const metrics = (await Promise.all(nodes.map((node) => node.metrics()))).join("\n");
  for (const [, part, bound, value] of metrics.matchAll(/^rookery_match_tick_late_seconds_(\w+)\{module="hall"(?:,le="(.*)")?\} (\S+)/gm))
    totals[bound ?? part] = (totals[bound ?? part] ?? 0) + Number(value);
  return totals;
}

/** @param {Build} build @param {string} world */
async function measure(build, world) {
  say(`${build.name}, in the ${world} world`);
  const site = new Site(join(options.logs, `${world}-${build.name.replaceAll(" ", "-")}`));
  const [game, store] = await Promise.all([buildHalls(site, build, world), postgres(site, { fsync: "on" })]);
  const cluster = await openCluster(site, { binary: build.binary, game, store, size: 3 });
  await until("each node has as many zones", async () => {
    const owners = await store.rows("select count(*) from matches where status = 'running' group by owner");
    return owners.every(({ count }) => count === ZONES / cluster.nodes.length);
  });
  const matches = await enterAll(site, cluster);

  const walked = walk(matches, performance.now() + WARM_UP_MS + 1000 * options.seconds);
  await sleep(WARM_UP_MS);
  const before = await readTotals(cluster, store);
  await sleep(1000 * options.seconds);
  const after = await readTotals(cluster, store);
  const doors = (await walked).filter(({ from }) => from >= before.atMs);
  site.close();

  const grown = (/** @type {string} */ name) => after[name] - (before[name] ?? 0);
  const bounds = Object.keys(after).filter((name) => Number(name) >= 0 && grown(name) >= 0.99 * grown("count"));
  const perSecond = (/** @type {string} */ name) => (1000 * grown(name)) / grown("atMs");
  const [door, tick] = [percentile(doors, 0.5), (1000 * grown("sum")) / grown("count")];
  const load = [perSecond("transactions"), perSecond("writing"), perSecond("wal") / 1024].map((value) => value.toFixed(0));
  const times = [door, percentile(doors, 0.99), tick, 1000 * Math.min(...bounds.map(Number))].map(ms);
  return {
    door,
    tick,
    failed: doors.filter(({ to }) => to === Infinity).length,
    row: [world, build.name, doors.length, ...times, ...load],
  };
}

const [rows, missed] = /** @type {[unknown[][], string[]]} */ ([[], []]);
for (const world of options.only) {
  const cases = [];
  for (const build of builds) cases.push(await measure(build, world));
  rows.push(...cases.map(({ row }) => row));
  for (const { row, failed } of cases) if (failed > 0) missed.push(`${failed} doors have failed: ${row[1]}, in the ${world} world`);
  for (const what of world === "small" ? /** @type {const} */ (["door", "tick"]) : []) {
    const more = cases[cases.length - 1][what] - cases[0][what];
    if (!(more <= MORE_MAX_MS[what])) missed.push(`a ${what} takes ${ms(more)} more, and ${MORE_MAX_MS[what]} ms are allowed`);
  }
}

const head = [
  "world",
  "case",
  "doors",
  "median door",
  "p99",
  "mean lateness of ticks",
  "p99 at most",
  "transactions/s",
  "that write",
  "WAL KiB/s",
];
const text = `${table(head, rows)}

${missed.length > 0 ? `**Missed:** ${missed.join("; ")}.` : "Every limit was held."}
Size: ${options.players} players, and ${options.seconds} s for each case.
${machine()}`;
console.log(text);
if (options.write) writePage("chaos.md", "doors", text);
process.exit(missed.length > 0 ? 1 : 0);
