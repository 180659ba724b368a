// Measures what sleeping games and zones cost a node and its database, and how fast they wake. docs/internals/benchmarks.md has the method.
//
//     scripts/bench sleep [OPTION...]
//
//     --games 100000     sleeping games of the template `turn-based`; a hundredth of them are played, and the rest are copies
//     --zones 10000      sleeping zones, each with a timer that is due in the same minute
//     --seconds 120      how long the nodes rest
//     --only LIST        sqlite, postgres

import { join } from "node:path";
import { percentile } from "../launch/judge.mjs";
import { machine, table, writePage } from "../launch/report.mjs";
import { sleep, within } from "../rig/waiting.mjs";
import { median } from "./bench/requests.mjs";
import { SETUPS } from "./realm/stage.mjs";
import { readOptions } from "./rig/options.mjs";
import { say } from "./rig/site.mjs";
import { copyGames, playGames, visitGames } from "./sleep/games.mjs";
import { allAsleep, echo, harvest, MINUTE_MS, sow } from "./sleep/plots.mjs";
import { buildModules, Subject } from "./sleep/subject.mjs";

const COPIES = 100;
const STARTS = 15;
/** How long the live matches run alone before the first zone wakes. */
const QUIET_MS = 30_000;

const numbers = { games: [100_000, 2000, 1_000_000], zones: [10_000, 100, 100_000], seconds: [120, 1, 3600] };
const options = readOptions({ numbers, parts: SETUPS, hasTable: true });
const game = await buildModules(options.binary, options.logs);

/** @type {unknown[][]} */
const rows = [];

/** @type {(setup: string, what: string, value: number, limit?: number, beside?: number) => void} With `beside`, the limit is a ratio. */
function note(setup, what, value, limit, beside) {
  const shown = (/** @type {number | undefined} */ number) => number?.toFixed(number < 100 && number % 1 ? 2 : 0) ?? "";
  const ratio = beside === undefined ? undefined : value / beside;
  const held = limit === undefined ? "" : (ratio ?? value) <= limit ? "yes" : "**no**";
  rows.push([setup, what, shown(value), shown(beside), shown(ratio), limit ?? "", held]);
  say(`${rows.at(-1)?.join("  ")}`);
}

/** @type {(setup: string, subject: Subject) => Promise<void>} */
async function measureGames(setup, subject) {
  const played = await playGames(subject, Math.ceil(options.games / COPIES));
  note(setup, "bytes of a sleeping game", await copyGames(subject, COPIES - 1), 4000);
  const visits = await visitGames(played);
  note(setup, "join to first state, median (ms)", percentile(visits, 0.5));
  note(setup, "join to first state, p99 (ms)", percentile(visits, 0.99), 100);
  await subject.dismissPlayers();
  await within(MINUTE_MS, async () => (await subject.number("select count(*) from matches where owner <> '_asleep_'")) === 0);
}

/** @type {(setup: string, subject: Subject) => Promise<void>} */
async function measureTimers(setup, subject) {
  const dueAt = await sow(subject, options.zones, QUIET_MS + 2000);
  say(`the first timer is due in ${((dueAt - Date.now()) / 1000).toFixed(0)} s`);
  await sleep(dueAt - Date.now() - QUIET_MS - 2000);
  const echoes = await echo(subject, dueAt + MINUTE_MS);
  const [quiet, busy] = [echoes.filter(({ at }) => at < dueAt - 2000), echoes.filter(({ at }) => at >= dueAt)];
  note(setup, "echo beside the timers, median (ms)", percentile(busy, 0.5), undefined, percentile(quiet, 0.5));
  note(setup, "echo beside the timers, p99 (ms)", percentile(busy, 0.99), 1.5, percentile(quiet, 0.99));
  await within(MINUTE_MS, async () => (await harvest(subject)).zones === options.zones);
  await allAsleep(subject);
  const { calls, zones, earliest, latest } = await harvest(subject);
  note(setup, "timers that did not fire, or fired twice", options.zones - zones + (calls - zones), 0);
  note(setup, "lateness of the latest timer (ms)", latest, MINUTE_MS);
  note(setup, "lateness of the earliest timer (ms)", earliest);
  await subject.dismissPlayers();
}

/** @type {(setup: string, full: Subject, empty: Subject) => Promise<void>} */
async function measureRest(setup, full, empty) {
  /** @type {[number[], number[]]} */
  const starts = [[], []];
  for (let round = 0; round < STARTS; round++)
    for (const [at, subject] of [full, empty].entries()) starts[at].push(await subject.restart());
  note(setup, "time to start (ms)", median(starts[0]), 1.2, median(starts[1]));
  await sleep(15_000);
  const [used, usual] = await Promise.all([full, empty].map((subject) => subject.rest(1000 * options.seconds)));
  for (const what of Object.keys(used))
    note(setup, `idle: ${what}`, used[what], what.includes("PostgreSQL") ? undefined : 1.2, usual[what]);
}

for (const setup of options.only) {
  const start = (/** @type {string} */ name) => Subject.start(setup, join(options.logs, `${setup}-${name}`), options.binary, game);
  const full = await start("full");
  await measureGames(setup, full);
  await measureTimers(setup, full);
  const empty = await start("empty");
  await measureRest(setup, full, empty);
  note(setup, "matches that sleep in the end", await full.number("select count(*) from sleepers"));
  for (const { site } of [full, empty]) site.close();
}

const text = `${table(["database", "", "measured", "beside", "ratio", "limit", "held"], rows)}

Size: ${options.games} games, ${options.zones} timers, and ${options.seconds} s of rest.
${machine()}`;
console.log(text);
if (options.write) writePage("benchmarks.md", "sleep", text);
process.exit(text.includes("**no**") ? 1 : 0);
