// Measures waits and round trips on two nodes that are 150 ms from PostgreSQL and from two nodes beside it.
// docs/internals/benchmarks.md has the method.
//
//     scripts/bench distance [OPTION...]
//
//     --only LIST        of these parts:
//                          warm        direct connections that are in use; the limits of round trips hold here
//                          cold        PostgreSQL ends all connections before each request
//                          pooler      all nodes are behind PgBouncer in transaction mode
//                          alone       no node is near the database
//                          farthest    nodes start and pay a prize at 300 ms, with near nodes and without
//                          bystander   the 99th percentile of near players, with busy far nodes and without any
//     --visits 9         requests of each kind; the table has the medians
//     --rounds 3         turns of `bystander`
//     --seconds 10       the length of a turn

import { join } from "node:path";
import { machine, ms, table, writePage } from "../launch/report.mjs";
import { sleep } from "../rig/waiting.mjs";
import { measureBystanders } from "./bench/bystander.mjs";
import { KINDS, median, visit } from "./bench/requests.mjs";
import { buildGames } from "./rig/games.mjs";
import { Geography, HOME } from "./rig/geography.mjs";
import { readOptions } from "./rig/options.mjs";
import { startPooler } from "./rig/pooler.mjs";
import { Postgres } from "./rig/postgres.mjs";
import { Site, say } from "./rig/site.mjs";
import { Studio } from "./rig/studio.mjs";

const FAR_MS = 150;
const FARTHEST_MS = 300;
const TRIPS_MAX = { signIn: 3, pack: 3, wear: 3, quick: 6, end: 4 };
const BYSTANDER_RATIO_MAX = 1.5;
/** Visits at a time, and how often, so that several connections have prepared the statements. */
const WARM_UP = { lanes: 4, turns: 2 };

const PARTS = { warm, cold, pooler, alone, farthest, bystander };
const options = readOptions({ numbers: { visits: [9, 1, 1000], rounds: [3, 1, 100], seconds: [10, 1, 600] }, parts: Object.keys(PARTS) });
const games = await buildGames(options);
const [waitRows, bystanderRows, faults] = [[], [], []];

/** Starts the database and the near nodes. */
async function prepare(site, { rttMs = FAR_MS, isPooled } = {}) {
  const postgres = await new Postgres(site, "postgres").startEmpty();
  const target = isPooled ? await startPooler(site, postgres) : postgres;
  const studio = await Studio.create(site, { games, binary: options.binary, size: 4 });
  const geography = new Geography({ [`${HOME}-us`]: rttMs });
  await geography.settle(studio, [HOME, HOME, "us", "us"], [() => target]);
  const [near, far] = [studio.nodes.slice(0, 2), studio.nodes.slice(2)];
  await studio.open(near);
  const startFar = () => (options.isReleased ? geography.folded(() => studio.start(far)) : studio.start(far));
  return { postgres, studio, near, far, startFar, rttMs };
}

const drain = (nodes) => Promise.all(nodes.map((node) => node.drain()));

/** The median wait of each kind on a node. A request that fails, and the rest of its visit, have waited for ever. */
async function waitsOn({ studio }, node, before) {
  for (let turn = 0; turn < WARM_UP.turns; turn++)
    await Promise.allSettled(Array.from({ length: WARM_UP.lanes }, () => visit(studio, node)));
  const visits = [];
  const failed = (error) => {
    faults.push(`${studio.site.name}: ${error.message}`);
    return error.waits ?? {};
  };
  while (visits.length < options.visits) visits.push(await visit(studio, node, before).catch(failed));
  return Object.fromEntries(
    Object.keys(KINDS).map((kind) => [kind, median(visits.map((waits) => waits[kind] ?? Number.POSITIVE_INFINITY))]),
  );
}

/** Adds a row to the table, and returns the round trips of each kind. */
function addRow(name, { rttMs }, near, far) {
  const trips = Object.keys(KINDS).map((kind) => [kind, (far[kind] - near[kind]) / rttMs]);
  const cells = trips.map(([kind, count]) => (Number.isFinite(count) ? `${ms(far[kind])} (${count.toFixed(1)})` : "fails"));
  waitRows.push([`${rttMs} ms, ${name}`, ...cells]);
  say(waitRows.at(-1).join(" | "));
  return trips;
}

/** Measures a near node, and then starts the far ones. */
async function baseline(world) {
  const near = await waitsOn(world, world.near[0]);
  await world.startFar();
  return near;
}

async function warm(site) {
  const world = await prepare(site);
  const near = await baseline(world);
  waitRows.push(["near", ...Object.values(near).map(ms)]);
  for (const [kind, trips] of addRow("warm", world, near, await waitsOn(world, world.far[0]))) {
    if (!(Math.round(trips) <= TRIPS_MAX[kind])) faults.push(`warm: ${KINDS[kind]}: more than ${TRIPS_MAX[kind]} round trips`);
  }
}

async function cold(site) {
  const world = await prepare(site);
  const disconnect = () => world.postgres.disconnect().then(() => sleep(FAR_MS));
  addRow("cold", world, await baseline(world), await waitsOn(world, world.far[0], disconnect));
}

async function pooler(site) {
  const world = await prepare(site, { isPooled: true });
  addRow("behind PgBouncer", world, await baseline(world), await waitsOn(world, world.far[0]));
}

async function alone(site) {
  const world = await prepare(site);
  const near = await baseline(world);
  await drain(world.near);
  addRow("no near node", world, near, await waitsOn(world, world.far[0]));
}

async function farthest(site) {
  const world = await prepare(site, { rttMs: FARTHEST_MS });
  const { studio, postgres, far } = world;
  const near = await waitsOn(world, world.near[0]);
  await studio.start(far);
  addRow("warm", world, near, await waitsOn(world, far[0]));
  await drain(studio.nodes);
  await studio.start(far);
  const prizes = () => postgres.count("ledger where reason = 'race'");
  const before = await prizes();
  addRow("no near node, just started", world, near, await visit(studio, far[0]));
  if ((await prizes()) !== before + 1) faults.push("farthest: the last prize is not in the ledger once");
}

async function bystander(site) {
  for (const { name, without, beside, calls, farCalls } of await measureBystanders(await prepare(site), options)) {
    const ratio = beside / without;
    bystanderRows.push([name, ms(without), ms(beside), ratio.toFixed(2), calls, farCalls]);
    if (!(ratio > 0 && ratio <= BYSTANDER_RATIO_MAX)) faults.push(`bystander: ${name}: more than ${BYSTANDER_RATIO_MAX} times the p99`);
    if (farCalls === 0) faults.push(`bystander: ${name}: no far call has succeeded`);
  }
}

for (const name of options.only) {
  say(name);
  const site = Object.assign(new Site(join(options.logs, name)), { name });
  await PARTS[name](site).catch((error) => faults.push(`${name}: ${error.message}`));
  site.close();
}

const text = [
  waitRows.length > 0 && table(["wait (round trips)", ...Object.values(KINDS)], waitRows),
  bystanderRows.length > 0 &&
    table(["a near player's p99", "no far nodes", "busy far nodes", "ratio", "near calls", "far calls"], bystanderRows),
  faults.length > 0 ? `**Missed:**\n\n- ${[...new Set(faults)].join("\n- ")}` : "Every limit was held.",
  machine(),
]
  .filter(Boolean)
  .join("\n\n");
console.log(text);
if (options.write) writePage("benchmarks.md", "distance", text);
process.exit(faults.length > 0 ? 1 : 0);
