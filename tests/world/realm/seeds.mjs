// Plays the seeds of `scripts/chaos realm` in each setup, and reports.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadClient } from "../../launch/client.mjs";
import { faultLines, frequent, machine, table, verdict } from "../../launch/report.mjs";
import { readOptions } from "../rig/options.mjs";
import { Site, say } from "../rig/site.mjs";
import { buildRealm } from "./game.mjs";
import { activity, judge } from "./judge.mjs";
import { playSeed } from "./seed.mjs";
import { SETUPS } from "./stage.mjs";

/** @import { Run, Violation } from "./judge.mjs" */
/** @typedef {{ seed: number, setup: string, run?: Run, faults: Violation[] }} Played A run that has broken off has only its reason. */

const numbers = { jobs: [1, 1, 16], bots: [100, 20, 100], faults: [3, 1, 100] };
const options = readOptions({ numbers, flags: ["short", "sleep"], parts: SETUPS, isSeeded: true });
if (options.short) Object.assign(options, { bots: 30, faults: 2, jobs: Math.max(options.jobs, SETUPS.length) });
const client = await loadClient();
const game = await buildRealm(options);

/** @type {(seed: number, setup: string) => Promise<Played>} */
async function play(seed, setup) {
  const site = new Site(join(options.logs, `seed-${seed}-${setup}`));
  const title = `seed ${seed} on ${setup}`;
  try {
    const run = await playSeed(seed, setup, site, { client, game, options });
    const faults = judge(run);
    writeFileSync(join(site.logs, "record.json"), JSON.stringify({ ...run, faults }));
    const done = Object.entries(activity(run)).map(([what, count]) => `${count} ${what}`);
    const lines = [
      `${title}: ${run.story.join(", ")}`,
      `${done.join(", ")}${options.sleep ? `, ${run.sleeps} ordered sleeps` : ""}; errors that players saw: ${frequent(run.errors) || "none"}`,
      ...faultLines(faults),
    ];
    console.log(`${lines.join("\n")}\n${title}: ${verdict(faults)}\n`);
    return { seed, setup, run, faults };
  } catch (error) {
    console.log(`FAIL run: ${title} has broken off:`, error);
    return { seed, setup, faults: [{ check: "run", text: String(error) }] };
  } finally {
    site.close();
  }
}

/** @type {(faults: Violation[], check: string) => number} */
const count = (faults, check) => faults.filter((fault) => fault.check === check).length;

/** @type {[number, string][]} */
const due = [];
for (let seed = options.first; seed <= options.last; seed++) for (const setup of options.only) due.push([seed, setup]);
/** @type {Played[]} */
const played = [];
const job = async () => {
  for (let next = due.shift(); next; next = due.shift()) played.push(await play(...next));
};
await Promise.all(Array.from({ length: options.jobs }, job));

const DONE = /** @type {const} */ (["doors", "trades", "purchases", "dungeons", "items"]);
const rows = options.only.map((/** @type {string} */ setup) => {
  const own = played.filter((one) => one.setup === setup);
  const sums = DONE.map((what) => own.reduce((sum, { run }) => sum + (run ? activity(run)[what] : 0), 0));
  const found = own.flatMap(({ faults }) => faults);
  const failed = own.filter(({ faults }) => faults.length > 0).map(({ seed }) => seed);
  return [setup, own.length, ...sums, count(found, "doubled"), count(found, "lost"), failed.sort((a, b) => a - b).join(" ") || "none"];
});
const text = `${table(["setup", "seeds", ...DONE, "doubled", "lost", "seeds with a violation"], rows)}

Size: ${options.bots} bots, and at least ${options.faults} faults of nodes or the database in each seed.
${machine()}`;
console.log(text);

const failed = played.filter(({ faults }) => faults.length > 0).length;
say(`${played.length - failed} passed, ${failed} failed; the logs are in ${options.logs}`);
process.exit(failed > 0 ? 1 : 0);
