// Plays the seeds of `scripts/chaos operator` in each setup, and reports.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadClient } from "../../launch/client.mjs";
import { faultLines, machine, table, verdict } from "../../launch/report.mjs";
import { SETUPS } from "../realm/stage.mjs";
import { readOptions } from "../rig/options.mjs";
import { Site, say } from "../rig/site.mjs";
import { cases, judge, needs } from "./judge.mjs";
import { playSeed } from "./seed.mjs";

/** @import { Cases, Violation } from "./judge.mjs" */
/** @typedef {{ seed: number, setup: string, counts?: Cases, faults: Violation[] }} Played A run that has broken off has only its reason. */

const options = readOptions({
  numbers: { jobs: [2, 1, 20] },
  flags: ["short", "linger"],
  files: ["alerts"],
  parts: SETUPS,
  isSeeded: true,
});
say(`the logs are in ${options.logs}`);
const given = {
  options,
  client: await loadClient(),
  rules: readFileSync(options.alerts ?? new URL("../../../deploy/prometheus/alerts.yml", import.meta.url), "utf8"),
  compiled: join(new Site(options.logs).dir, "compiled"),
};

/** @type {(seed: number, setup: string) => Promise<Played>} */
async function play(seed, setup) {
  const site = new Site(join(options.logs, `seed-${seed}-${setup}`));
  const title = `seed ${seed} on ${setup}`;
  /** @type {string[]} */
  const story = [];
  say(`${title} begins`);
  try {
    const run = await playSeed(seed, setup, site, given, story);
    const faults = judge(run, needs(run.nodes.length, options.short));
    writeFileSync(join(site.logs, "record.json"), JSON.stringify({ ...run, faults }));
    const fired = `alerts that have fired: ${[...new Set(run.firings.map(({ alert }) => alert))].join(", ")}`;
    const began = `the times count from ${new Date(run.from).toISOString()}`;
    console.log([`${title}: ${story.join("\n")}`, began, fired, ...faultLines(faults), `${title}: ${verdict(faults)}\n`].join("\n"));
    return { seed, setup, counts: cases(run), faults };
  } catch (error) {
    console.log(`${title}: ${story.join("\n")}\nFAIL run: ${title} has broken off:`, error);
    return { seed, setup, faults: [{ check: "run", text: String(error) }] };
  } finally {
    site.close();
  }
}

/** @type {[number, string][]} */
const due = [];
for (let seed = options.first; seed <= options.last; seed++) for (const setup of options.only) due.push([seed, setup]);
/** @type {Played[]} */
const played = [];
const job = async () => {
  for (let next = due.shift(); next; next = due.shift()) played.push(await play(...next));
};
await Promise.all(Array.from({ length: options.jobs }, job));

/** @type {Played[][]} */
const columns = options.only.map((/** @type {string} */ setup) => played.filter((one) => one.setup === setup));
const failing = (/** @type {Played[]} */ own) => own.filter(({ faults }) => faults.length > 0).map(({ seed }) => seed);
const kinds = Object.keys(played.find(({ counts }) => counts)?.counts ?? {});
const rows = [
  ["seeds", ...columns.map(({ length }) => length)],
  ...kinds.map((kind) => [kind, ...columns.map((own) => own.reduce((sum, { counts }) => sum + (counts?.[kind] ?? 0), 0))]),
  [
    "seeds with a violation",
    ...columns.map(
      (own) =>
        failing(own)
          .sort((a, b) => a - b)
          .join(" ") || "none",
    ),
  ],
];
const text = `${table(["cases judged", ...options.only], rows)}\n\n${machine()}`;
console.log(text);

const failed = failing(played).length;
say(`${played.length - failed} passed, ${failed} failed; the logs are in ${options.logs}`);
process.exit(failed > 0 ? 1 : 0);
