// Plays `cards` in replicated matches on a large cluster of real nodes with one PostgreSQL, while the cluster grows, loses nodes, restarts
// and shrinks. It fails if a match is lost that still had a node, or a live node is declared dead. docs/internals/benchmarks.md has the method.
//
//     scripts/bench sixty [OPTION...]
//
//     --nodes 60         the size to which the cluster grows
//     --first 10         the size at the start and at the end
//     --players 300      two sit at each table
//     --kill 6           nodes that are killed at once
//     --think 1000       milliseconds before each move, on average
//     --seconds 30       the length of each quiet phase
//     --seed 1           chooses the players' nodes and their times

import { availableParallelism, loadavg } from "node:os";
import { percentile } from "../launch/judge.mjs";
import { Random } from "../launch/random.mjs";
import { faultLines, frequent, machine, ms, table, writePage } from "../launch/report.mjs";
import { sleep, until } from "../rig/waiting.mjs";
import { largeCluster, warningsOf } from "./bench/large.mjs";
import { Tables } from "./bench/tables.mjs";
import { buildGames } from "./rig/games.mjs";
import { readOptions, refuse } from "./rig/options.mjs";
import { Postgres, storeUrl } from "./rig/postgres.mjs";
import { machineCpuMs, processCpuMs } from "./rig/processes.mjs";
import { Site, say } from "./rig/site.mjs";
import { Studio } from "./rig/studio.mjs";

const SAMPLE_MS = 2000;
/** How many nodes start at once while the cluster grows, and how many matches are opened at once. */
const AT_ONCE = 5;
/** How long after a node's restart other nodes may still log that its previous process is dead. */
const VERDICT_MS = 1000;
const LIVE_MATCHES = "select id, owner, backup from matches where ended_at is null";

const numbers = {
  nodes: [60, 4, 200],
  first: [10, 3, 200],
  players: [300, 2, 10_000],
  kill: [6, 1, 100],
  think: [1000, 10, 10_000],
  seconds: [30, 1, 3600],
  seed: [1, 0, 2 ** 30],
};
const options = readOptions({
  numbers,
  hasTable: true,
  check: ({ nodes, first, kill }) =>
    (first <= nodes && 2 * kill < nodes) || refuse("--first is at most --nodes, and --kill less than half"),
});

const games = await buildGames({ ...options, cards: "replicated" }, []);
const site = new Site(options.logs);
const postgres = new Postgres(site, "postgres");
const studio = await Studio.create(site, { games, binary: options.binary, url: storeUrl(postgres), size: options.nodes });
const { nodes } = studio;
const { settings, server } = largeCluster(nodes);
Object.assign(studio.settings, settings);
await postgres.startEmpty(server);
await studio.open(nodes.slice(0, options.first));
const tables = new Tables({ studio, random: new Random(options.seed), thinkMs: options.think });

const [phases, faults] = [[], []];
/** When each node was not alive, as `{ name, from, to }`. */
const absences = [];
/** The matches whose owner and backup were both killed. */
const doomed = new Set();

/** Runs a phase of the benchmark, and waits for the players' moves that it delayed. Samples the machine's load meanwhile. */
async function phase(name, work) {
  say(name);
  const noted = { name, from: Date.now(), connections: 0, load: 0, nodesMs: 0 };
  const [machineMs, databaseMs] = [machineCpuMs(), postgres.cpuMs()];
  const used = new Map(nodes.map(({ pid }) => [pid, pid && processCpuMs(pid)]));
  const sample = async () => {
    for (const { pid } of nodes.filter(({ pid }) => pid)) {
      const now = processCpuMs(pid);
      noted.nodesMs += now - (used.get(pid) ?? 0) || 0;
      used.set(pid, now);
    }
    noted.load = Math.max(noted.load, loadavg()[0]);
    noted.connections = Math.max(noted.connections, await postgres.count("pg_stat_activity where usename = 'rookery'"));
  };
  const sampling = setInterval(() => sample().catch(() => {}), SAMPLE_MS);
  await work().catch((error) => faults.push({ check: "phase", text: `${name}: ${error.message}` }));
  await tables.caughtUp();
  clearInterval(sampling);
  await sample();
  const size = nodes.filter(({ pid }) => pid).length;
  phases.push({ ...noted, size, to: Date.now(), machineMs: machineCpuMs() - machineMs, databaseMs: postgres.cpuMs() - databaseMs });
}

async function inBatches(items, work) {
  for (let at = 0; at < items.length; at += AT_ONCE) await Promise.all(items.slice(at, at + AT_ONCE).map(work));
}

async function start(node) {
  const other = nodes.find((other) => other !== node && other.isListed);
  await node.start();
  await other.knows(node);
  for (const absence of absences) if (absence.name === node.name) absence.to ??= Date.now() + VERDICT_MS;
}

async function drain(node) {
  const code = await node.drain();
  absences.push({ name: node.name, from: Date.now() });
  if (code !== 0) faults.push({ check: "exit", text: `${node.name} has drained with the exit code ${code}` });
}

const quiet = () => sleep(1000 * options.seconds);
const allBackedUp = () => until("every match has a backup", async () => (await postgres.rows(LIVE_MATCHES)).every(({ backup }) => backup));

/** Kills the nodes that own the most matches. */
async function kill() {
  await allBackedUp();
  const before = await postgres.rows(LIVE_MATCHES);
  const owned = (node) => before.filter(({ owner }) => owner === node.name).length;
  const killed = nodes.toSorted((a, b) => owned(b) - owned(a)).slice(0, options.kill);
  absences.push(...killed.map(({ name }) => ({ name, from: Date.now() })));
  await Promise.all(killed.map((node) => node.kill()));
  // The rows of the doomed cannot have changed since the kill, and others may have before it.
  const isKilled = (name) => killed.some((node) => node.name === name);
  for (const { id, owner, backup } of await postgres.rows(LIVE_MATCHES)) if (isKilled(owner) && isKilled(backup)) doomed.add(id);
  await quiet();
  return killed.reduce((sum, node) => sum + owned(node), 0);
}

let orphans = 0;
await phase("seat the players", () => inBatches([...Array(Math.ceil(options.players / 2)).keys()], (number) => tables.open(number)));
await phase("quiet, small", quiet);
await phase("grow", () => inBatches(nodes.slice(options.first), start));
await phase("even out", quiet);
await phase("quiet, large", quiet);
await phase(`lose ${options.kill} at once`, async () => {
  orphans = await kill();
});
await phase("start them again", () =>
  inBatches(
    nodes.filter(({ pid }) => !pid),
    start,
  ),
);
await phase("restart one by one", async () => {
  for (const node of nodes) await drain(node).then(() => start(node));
});
await phase("shrink", async () => {
  for (const node of nodes.slice(options.first).reverse()) await drain(node);
});
await phase("quiet, small again", () => quiet().then(allBackedUp));

const warnings = warningsOf(site.logs, nodes);
const wasAlive = ({ node, at }) => !absences.some(({ name, from, to = Infinity }) => name === node && from <= at && at <= to);
const deaths = warnings.filter(({ text }) => text === "member dead");
const falseDeaths = deaths.filter(wasAlive);
const lost = tables.losses.filter(({ match }) => !doomed.has(match));
faults.push(
  ...lost.map(({ match, why, at }) => ({ check: "match", text: `${match} was over at ${new Date(at).toISOString()}: ${why}` })),
  ...falseDeaths.map(({ by, node, at }) => ({ check: "death", text: `${by} declared ${node} dead at ${new Date(at).toISOString()}` })),
  ...nodes.flatMap(({ crashes }) => crashes).map((text) => ({ check: "crash", text })),
  ...(deaths.length === 0 ? [{ check: "death", text: "no log says that a killed node is dead" }] : []),
);

const rows = phases.map(({ name, size, from, to, connections, load, nodesMs, databaseMs, machineMs }) => {
  const isIn = (at) => from <= at && at < to;
  const count = (events) => events.filter(({ at }) => isIn(at)).length;
  const moves = tables.moves.filter((move) => isIn(move.from) && move.to && !move.isLost);
  const cores = [nodesMs, databaseMs, machineMs].map((used) => (used / (to - from)).toFixed(2));
  const waits = [0.5, 0.99, 1].map((share) => ms(percentile(moves, share)));
  const counts = [tables.losses, falseDeaths, tables.refusals].map(count);
  return [name, size, `${Math.round((to - from) / 1000)} s`, moves.length, ...waits, ...counts, connections, ...cores, load.toFixed(1)];
});
const head = ["phase", "nodes", "time", "moves", "median", "p99", "longest", "lost", "false deaths", "failed joins", "connections"];
const text = `${table([...head, "nodes' cores", "database's", `busy of ${availableParallelism()}`, "load"], rows)}

The killed nodes owned ${orphans} matches, and ${doomed.size} of those had their backup among the killed too.
Lost: ${tables.losses.length - lost.length} matches with both of their nodes, and ${lost.length} others. Live nodes declared dead: ${new Set(falseDeaths.map(({ node }) => node)).size}.

Size: ${options.nodes} nodes and ${options.players} players; ${options.think} ms before each move.
${machine()}`;
console.log(text);
console.log(`Failed joins and sign-ins: ${frequent(tables.refusals.map(({ why }) => why)) || "none"}.`);
console.log([`Warnings: ${frequent(warnings.map(({ text }) => text)) || "none"}.`, ...faultLines(faults)].join("\n"));
if (options.write) writePage("benchmarks.md", "sixty", text);
process.exit(faults.length > 0 ? 1 : 0);
