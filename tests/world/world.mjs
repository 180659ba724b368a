// Plays on five nodes in three regions, 0, 90 and 200 ms from a PostgreSQL under Patroni. A region is cut off, the primary is switched
// over and later killed, and a node dies. docs/internals/chaos.md says what is checked.
//
//     scripts/chaos world --seed N | --seeds A..B [OPTION...]
//
//     --short            the form of the tests: a dev build, short leases, a cut of 8 s and the switchover

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { faultLines, frequent, machine, ms, seconds, table, verdict } from "../launch/report.mjs";
import { judge } from "./faults/judge.mjs";
import { playSeed } from "./faults/seed.mjs";
import { buildGames } from "./rig/games.mjs";
import { readOptions } from "./rig/options.mjs";
import { Site, say } from "./rig/site.mjs";
import { isConfirmed } from "./rig/verdicts.mjs";

const FULL = {
  faults: ["cut", "switchover", "primary killed", "node killed"],
  servers: 3,
  cutMs: 40_000,
  restMs: [2000, 5000],
  raceMs: 6000,
  tables: 5,
  visitsPerSecond: 0.5,
  thinkMs: 300,
};
const SHORT = {
  faults: ["cut", "switchover"],
  servers: 2,
  cutMs: 8000,
  restMs: [0, 500],
  raceMs: 3000,
  tables: 2,
  visitsPerSecond: 0.5,
  thinkMs: 100,
  settings: { "cluster.timing": "short" },
};
const LAG_EVERY_MS = 10;
const HEAD = ["seed", "races", "confirmed wins", "of these, later", "longest silence", "rounds of cards", "purchases", "verdict"];

function summaryRow(seed, { record, races }, faults) {
  const confirmed = races.filter(isConfirmed);
  const late = confirmed.filter(({ commits }) => commits);
  const silence = seconds(Math.max(0, ...races.map(({ silenceMs }) => silenceMs)));
  return [seed, races.length, confirmed.length, late.length, silence, record.rounds(), record.purchases.length, verdict(faults)];
}

function seedReport(seed, { record }, faults, lag) {
  const failed = record.requests.filter(({ error }) => error).map(({ kind, error }) => `${kind} (${error})`);
  return [
    `seed ${seed}: ${record.spans.map(({ what, from, to }) => `${what} at ${seconds(from)} for ${seconds(to - from)}`).join(", ")}`,
    `${failed.length} of ${record.requests.length} requests have failed: ${frequent(failed) || "none"}`,
    `the event loop of the relays and bots was late by ${ms(Math.max(0, lag.percentile(99) / 1e6 - LAG_EVERY_MS))} at p99`,
    ...faultLines(faults),
    `seed ${seed}: ${verdict(faults)}\n`,
  ].join("\n");
}

const options = readOptions({ flags: ["short"], isSeeded: true });
// Starting without distances saves the short form a quarter of a minute.
const form = { ...(options.short ? SHORT : FULL), startsFolded: options.short };
const games = await buildGames(options);
const rows = [];
for (let seed = options.first; seed <= options.last; seed++) {
  say(`playing seed ${seed}`);
  const site = new Site(join(options.logs, `seed-${seed}`));
  const lag = monitorEventLoopDelay({ resolution: LAG_EVERY_MS });
  lag.enable();
  try {
    const run = await playSeed(seed, site, { games, options, form });
    const faults = judge(run);
    const report = seedReport(seed, run, faults, lag);
    console.log(report);
    writeFileSync(join(site.logs, "report.txt"), report);
    writeFileSync(join(site.logs, "record.json"), JSON.stringify({ ...run, faults }));
    rows.push(summaryRow(seed, run, faults));
  } catch (error) {
    console.log(`seed ${seed}: ${error.stack}`);
    rows.push([seed, ...HEAD.slice(2).fill(""), verdict([{ check: "run" }])]);
  }
  lag.disable();
  site.close();
}

const text = `${table(HEAD, rows)}\n\n${machine()}`;
console.log(text);
const passed = rows.filter((row) => row.at(-1) === "ok").length;
say(`${passed} passed, ${rows.length - passed} failed; the logs are in ${options.logs}`);
process.exit(passed === rows.length ? 0 : 1);
