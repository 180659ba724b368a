// Measures what a match of the template `cards` costs PostgreSQL, from its creation to its prize, and the waits beside the database.
// This build and the released one take turns. Give both the same optimisation. docs/internals/benchmarks.md has the method.
//
//     scripts/bench database [OPTION...]
//
//     --rounds 5         turns of each build; the table has the medians
//     --matches 32       matches in a turn, one at a time and again 16 at a time
//     --visits 30        requests of each kind in a turn
//     --think 0          milliseconds before each move. A match that lasts longer is saved more often
//     --statements       prints pg_stat_statements for --binary alone, with the time of planning

import { machine, table, writePage } from "../launch/report.mjs";
import { sleep } from "../rig/waiting.mjs";
import { KINDS, median, visit } from "./bench/requests.mjs";
import { AT_ONCE, Subject } from "./bench/subject.mjs";
import { buildGames } from "./rig/games.mjs";
import { readOptions } from "./rig/options.mjs";
import { say } from "./rig/site.mjs";

/**
 * The largest allowed ratio of this build's CPU time or latency to the released build's. It must not be slower; the extra 10 % allows for
 * noise.
 */
const RATIO_MAX = 1.1;
/** The length of an idle period, which covers two renewals of a node's lease. */
const IDLE_MS = 5000;
const PACES = { "one at a time": 1, [`${AT_ONCE} at a time`]: AT_ONCE };

const numbers = { rounds: [5, 1, 100], matches: [32, 1, 512], visits: [30, 1, 1000], think: [0, 0, 1000] };
const options = readOptions({ numbers, flags: ["statements"], hasTable: true });
const { matches } = options;
const builds = { ...(!options.statements && { released: options.released() }), current: options.binary };
const games = await buildGames({ ...options, binary: builds.released ?? builds.current });

/** The results by row name: each row's limit, and each build's samples. */
const figures = new Map();

function note({ name }, row, value, limit) {
  if (!figures.has(row)) figures.set(row, { limit, released: [], current: [] });
  figures.get(row)[name].push(value);
}

const rest = () => sleep(IDLE_MS);
const perSecond = ({ used, ms }) => (1000 * used) / ms;
const perMatch = ({ used, ms }, idle) => (used - (idle.used * ms) / idle.ms) / matches;

async function measureCpu(subjects) {
  const idle = await Promise.all(subjects.map((subject) => subject.cpu(rest)));
  for (const [pace, atOnce] of Object.entries(PACES)) {
    for (const [at, subject] of subjects.entries()) {
      const played = await subject.cpu(() => subject.play(matches, atOnce));
      note(subject, `CPU of a match, ${pace} (ms)`, perMatch(played, idle[at]), RATIO_MAX);
      note(subject, `time of a match, ${pace} (ms)`, played.result);
      note(subject, "CPU of ending it afterwards (ms)", perMatch(await subject.cpu(() => subject.clear()), idle[at]));
    }
  }
  for (const [at, subject] of subjects.entries()) note(subject, "CPU of an idle second (ms)", perSecond(idle[at]));
}

async function measureWaits(subjects) {
  for (let at = 0; at < options.visits; at++) {
    for (const subject of subjects) {
      // What a request leaves to be done later must not slow the next one.
      const waits = await visit(subject.studio, subject.studio.nodes[at % 3], () => sleep(10));
      for (const [kind, ms] of Object.entries(waits)) note(subject, `wait for the ${KINDS[kind]} (ms)`, ms, RATIO_MAX);
    }
  }
}

function printStatements(title, { rows }, count) {
  const cost = (row) => row.total_plan_time + row.total_exec_time;
  const cells = (row) => [row.calls, row.plans, row.total_plan_time, row.total_exec_time, row.shared_blks_hit, row.wal_bytes];
  const line = (values) => values.map((value) => (value / count).toFixed(3).padStart(10)).join("");
  const sums = rows
    .filter(({ toplevel }) => toplevel)
    .map(cells)
    .reduce((a, b) => a.map((sum, at) => sum + b[at]));
  console.log(`\n${title}\n${["calls", "plans", "plan ms", "run ms", "pages", "log bytes"].map((head) => head.padStart(10)).join("")}`);
  console.log(`${line(sums)}  (all)`);
  for (const row of rows.sort((a, b) => cost(b) - cost(a))) {
    console.log(`${line(cells(row))}  ${row.toplevel ? "" : "(nested) "}${row.query.replace(/\s+/g, " ").slice(0, 200)}`);
  }
}

async function countStatements(subject) {
  const idle = await subject.statements(rest);
  note(subject, "statements of an idle second", perSecond(idle));
  if (options.statements) printStatements("An idle second", idle, idle.ms / 1000);
  for (const [pace, atOnce] of Object.entries(PACES)) {
    const played = await subject.statements(() => subject.play(matches, atOnce));
    note(subject, `statements of a match, ${pace}`, perMatch(played, idle));
    if (options.statements) printStatements(`A match, ${pace}, with ${(played.ms / matches).toFixed(0)} ms of idle work`, played, matches);
    await subject.clear();
  }
}

const subjects = [];
for (const [name, binary] of Object.entries(builds)) {
  say(`warming up the ${name} build`);
  const subject = await Subject.start(name, binary, games, options);
  for (const node of subject.studio.nodes) await visit(subject.studio, node);
  // PostgreSQL plans a prepared statement anew for its first five uses on each connection.
  await subject.play(4 * AT_ONCE, AT_ONCE);
  await subject.clear();
  await countStatements(subject);
  subjects.push(subject);
}
if (options.statements) process.exit();

for (let round = 1; round <= options.rounds; round++) {
  say(`round ${round} of ${options.rounds}`);
  await measureCpu(subjects);
  await measureWaits(subjects);
  subjects.reverse();
}

const rows = [...figures].map(([row, { limit, released, current }]) => {
  const [before, now] = [median(released), median(current)];
  const held = now <= limit * before ? "yes" : "**no**";
  return [row, ...[before, now, now / before].map((value) => value.toFixed(2)), limit ?? "", limit ? held : ""];
});
const size = `Size: ${options.rounds} rounds of ${matches} matches and ${options.visits} visits; ${options.think} ms before each move.
${machine()}`;
const text = `${table(["", "released", "this build", "ratio", "limit", "held"], rows.sort())}\n\n${size}`;
console.log(text);
const own = rows.map(([row, , now]) => [row, now]);
if (options.write) writePage("benchmarks.md", "database", `${table(["", "median"], own)}\n\n${size}`);
process.exit(text.includes("**no**") ? 1 : 0);
