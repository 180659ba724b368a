// Measures what idle nodes cost: the CPU time and wake-ups of one node on SQLite, and of each among many on PostgreSQL.
// This build and the released one take turns. Give both the same optimisation. docs/internals/benchmarks.md has the method.
//
//     scripts/bench rest [OPTION...]
//
//     --only alone,cluster   the parts to run
//     --nodes 24             the size of the cluster
//     --rounds 3             turns of each build; the table has the medians
//     --warmup 20            seconds between the start and the measurement
//     --seconds 30           seconds measured in a turn
//     --watch 600            seconds for which this build runs in its last turn, while its warnings are counted

import { join } from "node:path";
import { frequent, machine, table, writePage } from "../launch/report.mjs";
import { loopbackNetwork, onHost } from "../rig/addresses.mjs";
import { Cluster } from "../rig/cluster.mjs";
import { Node } from "../rig/node.mjs";
import { sleep } from "../rig/waiting.mjs";
import { FEW_CONNECTIONS, largeCluster, SEEDS, warningsOf } from "./bench/large.mjs";
import { median } from "./bench/requests.mjs";
import { readOptions } from "./rig/options.mjs";
import { Postgres, storeUrl } from "./rig/postgres.mjs";
import { threadUsage } from "./rig/processes.mjs";
import { Site, say } from "./rig/site.mjs";

/** The most of the released build's CPU time. It is the tolerance of the other benchmarks. */
const RATIO_MAX = 1.3;

const numbers = { nodes: [24, 2, 200], rounds: [3, 1, 100], warmup: [20, 1, 600], seconds: [30, 1, 3600], watch: [600, 0, 86_400] };
const options = readOptions({ numbers, parts: ["alone", "cluster"], hasTable: true });
const builds = { released: options.released(), current: options.binary };

async function startAlone(site, binary) {
  const node = new Node("node-1", { dir: site.dir, logs: site.logs, binary, settings: FEW_CONNECTIONS });
  site.onClose(() => node.kill());
  return { nodes: [await node.start()] };
}

async function startCluster(site, binary) {
  const network = loopbackNetwork();
  const addresses = Array.from({ length: options.nodes }, (_, at) => onHost(`${network}.${at + 1}`));
  const { settings, server } = largeCluster(addresses);
  const postgres = await new Postgres(site, "postgres").startEmpty(server);
  const all = { ...settings, "store.url": storeUrl(postgres) };
  const cluster = new Cluster({ dir: site.dir, logs: site.logs, binary, settings: all }, addresses);
  site.onClose(() => cluster.kill());
  // A seed that is missing is worth a warning.
  await Promise.all(cluster.nodes.slice(0, SEEDS).map((node) => node.start()));
  for (const node of cluster.nodes.slice(SEEDS)) await node.start();
  await cluster.settled();
  return { nodes: cluster.nodes, postgres };
}

/** Measures one round of a build. Returns the CPU time and wake-ups per node and second, and all nodes' warnings. */
async function turn(part, build, round) {
  const site = new Site(join(options.logs, `${part}-${build}-${round}`));
  const { nodes, postgres } = await (part === "alone" ? startAlone : startCluster)(site, builds[build]);
  const read = () => ({ at: performance.now(), usage: nodes.map(({ pid }) => threadUsage(pid)), databaseMs: postgres?.cpuMs() });
  await sleep(1000 * options.warmup);
  const before = read();
  await sleep(1000 * options.seconds);
  const after = read();
  const each = (amount) => (1000 * amount) / (after.at - before.at) / nodes.length;
  const grown = (key) => each(after.usage.reduce((sum, usage, at) => sum + usage[key] - before.usage[at][key], 0));
  if (build === "current" && round === options.rounds) await sleep(1000 * Math.max(0, options.watch - options.warmup - options.seconds));
  const warnings = [...nodes.flatMap(({ crashes }) => crashes), ...warningsOf(site.logs, nodes).map(({ text }) => text)];
  site.close();
  return { cpuMs: grown("cpuMs"), wakeUps: grown("wakeUps"), databaseMs: each(after.databaseMs - before.databaseMs), warnings };
}

const [rows, notes] = [[], []];
for (const part of options.only) {
  const [turns, order] = [{ released: [], current: [] }, Object.keys(builds)];
  for (let round = 1; round <= options.rounds; round++, order.reverse()) {
    for (const build of order) {
      say(`${part}: round ${round} of ${options.rounds}, the ${build} build`);
      turns[build].push(await turn(part, build, round));
    }
  }
  const title = part === "alone" ? "alone, on SQLite" : `among ${options.nodes}, on PostgreSQL`;
  const row = (name, key, limit) => {
    const [before, now] = [turns.released, turns.current].map((all) => median(all.map((one) => one[key])));
    const verdict = limit ? [limit.toFixed(2), now <= limit * before ? "yes" : "**no**"] : ["", ""];
    rows.push([`${title}: ${name}`, ...[before, now, now / before].map((value) => value.toFixed(2)), ...verdict]);
  };
  row("CPU (ms a second)", "cpuMs", RATIO_MAX);
  row("wake-ups a second", "wakeUps");
  if (part === "cluster") row("PostgreSQL's CPU (ms a second)", "databaseMs");
  const warnings = turns.current.flatMap((one) => one.warnings);
  rows.push([`${title}: warnings of all nodes`, "", warnings.length, "", 0, warnings.length === 0 ? "yes" : "**no**"]);
  if (warnings.length > 0) notes.push(`Warnings ${title}: ${frequent(warnings)}.\n`);
}

const watched = Math.max(options.watch, options.warmup + options.seconds);
const size = `Size: ${options.rounds} rounds of ${options.seconds} s; the last one is watched for ${watched} s.\n${machine()}`;
const text = `${table(["one node", "released", "this build", "ratio", "limit", "held"], rows)}\n\n${notes.join("")}${size}`;
console.log(text);
const own = rows.map(([row, , now]) => [row, now]);
if (options.write) writePage("benchmarks.md", "rest", `${table(["one node", "measured"], own)}\n\n${size}`);
process.exit(text.includes("**no**") ? 1 : 0);
