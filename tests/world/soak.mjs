// A soak test: an hour of play with worlds, sleeping matches, mods and deploys, in which nothing may grow without a documented bound.
// docs/internals/chaos.md says what is measured.
//
//     scripts/chaos soak [OPTION...]
//
//     --minutes 60              of play, after the first deploy; at least 6. Memory and bytes are judged from 20 on
//     --only sqlite,postgres    the setups, which run side by side: one node on SQLite, and three on PostgreSQL

import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { loadClient } from "../launch/client.mjs";
import { Random } from "../launch/random.mjs";
import { machine, table, verdict } from "../launch/report.mjs";
import { sleep } from "../rig/waiting.mjs";
import { SETUPS } from "./realm/stage.mjs";
import { readOptions } from "./rig/options.mjs";
import { say } from "./rig/site.mjs";
import { BOUNDS, readPages } from "./soak/bounds.mjs";
import { Editions } from "./soak/editions.mjs";
import { judge, measures, quantile, secondHalf, thirds } from "./soak/judge.mjs";
import { Players } from "./soak/players.mjs";
import { sample } from "./soak/sample.mjs";
import { Venue } from "./soak/venue.mjs";

/** @import { Sample } from "./soak/judge.mjs" */

const options = readOptions({ numbers: { minutes: [60, 6, 720] }, parts: SETUPS });
const runMs = 60_000 * options.minutes;
const editionMs = Math.min(120_000, runMs / 12);
/** The interval between samples. It does not divide the interval of deploys or cleanup sweeps, so the samples cover all their phases. */
const sampleMs = Math.min(19_000, runMs / 53);

say(`starting the nodes; the logs are in ${options.logs}`);
const random = new Random("soak");
const editions = new Editions(options);
/** @type {Venue[]} */
const venues = await Promise.all(options.only.map((/** @type {string} */ setup) => Venue.open(setup, options, random.fork(setup))));
/** @type {Sample[][]} */
const samples = venues.map(() => []);

let edition = await editions.build(1);
await Promise.all(venues.map((venue) => venue.deploy(edition).then(() => venue.mod(edition))));
const client = await loadClient();
for (const venue of venues) new Players(venue, client, random.fork(`${venue.setup}/players`)).start();
const began = performance.now();

/** @type {(ms: number, act: () => Promise<unknown>, firstMs?: number) => Promise<void>} On a busy machine the turns are fewer, and the run is not longer. */
async function every(ms, act, firstMs = ms) {
  for (let dueMs = began + firstMs; dueMs <= began + runMs; dueMs = Math.max(dueMs + ms, performance.now())) {
    await sleep(Math.max(0, dueMs - performance.now()));
    await act();
  }
}

async function deploy() {
  edition = await editions.build(edition.number + 1);
  await Promise.all(venues.map((venue) => venue.deploy(edition)));
  say(`edition ${edition.number} is out`);
}

async function measure() {
  for (const [at, venue] of venues.entries()) {
    const taken = { atMs: performance.now() - began, done: { ...venue.done }, readings: await sample(venue) };
    appendFileSync(join(venue.site.logs, "samples.jsonl"), `${JSON.stringify(taken)}\n`);
    samples[at].push(taken);
  }
}

const crashesOf = (/** @type {Venue} */ venue) => venue.cluster.nodes.flatMap(({ crashes }) => crashes);
try {
  // Mods are compiled at a low priority, so the deploys do not wait for them.
  await Promise.all([
    every(sampleMs, measure),
    every(editionMs, deploy),
    ...venues.map((venue) => every(editionMs, () => venue.mod(edition), 1.5 * editionMs)),
  ]);
} catch (error) {
  console.log("FAIL run: it has broken off:", ...venues.flatMap(crashesOf), error);
  process.exit(1);
}

/** @type {(setup: string, all: Sample[]) => unknown[][]} The medians of each third of the second half, summed over nodes and names. */
function summary(setup, all) {
  const label = (/** @type {import("./soak/judge.mjs").Measure} */ { kind, name, unit }) => {
    if (kind === "process") return unit === "resident bytes" ? "memory (MiB)" : name;
    if (kind === "metric") return "series of metrics";
    return `${kind}s ${BOUNDS[`${kind} ${name}`] ? "that may grow" : "that must be level"} (${unit === "bytes" ? "MiB" : unit})`;
  };
  const half = secondHalf(all);
  return [...Map.groupBy(measures(half), label)].sort().map(([what, group]) => {
    const sums = half.map((_, at) => group.reduce((sum, { values }) => sum + values[at], 0));
    return [setup, what, ...thirds(sums).map((part) => Math.round(quantile(part, 0.5) / (what.endsWith("(MiB)") ? 2 ** 20 : 1)))];
  });
}

const spans = [3, 4, 5].map(
  (sixth) => `minutes ${Math.round((options.minutes * sixth) / 6)} to ${Math.round((options.minutes * (sixth + 1)) / 6)}`,
);
const rows = venues.flatMap(({ setup }, at) => summary(setup, samples[at]));
const faults = venues.map((venue, at) =>
  judge({ samples: samples[at], failed: venue.failed, crashes: crashesOf(venue) }, BOUNDS, readPages()),
);
const outcomes = venues.map(({ setup, done }, at) => {
  const players = (done["player who stays"] ?? 0) + (done["erasure of a player"] ?? 0);
  const mods = (done["version of a mod"] ?? 0) + (done.modder ?? 0);
  return `On ${setup}: ${done.deploy ?? 0} deploys, ${mods} versions of mods, ${players} players; ${verdict(faults[at])}.`;
});
const text = `${table(["setup", "median, of all nodes together", ...spans], rows)}

${outcomes.join("\n")}
${machine()}`;
for (const [at, { setup }] of venues.entries()) for (const fault of faults[at]) console.log(`FAIL ${fault.check}: ${setup}: ${fault.text}`);
console.log(text);
const failed = faults.filter(({ length }) => length > 0).length;
say(`${faults.length - failed} passed, ${failed} failed; the logs are in ${options.logs}`);
process.exit(failed > 0 ? 1 : 0);
