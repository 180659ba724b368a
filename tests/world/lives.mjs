// Simulates players on three nodes, each from sign-in to the end of a match (called a life). At each stage a page reloads, opens twice,
// aborts or goes offline, or a node is killed or drained, or the game is upgraded. docs/internals/chaos.md says what is checked.
//
//     scripts/chaos lives --seed N | --seeds A..B [OPTION...]
//
//     --lives 2000       the lives of each seed, except with --short
//     --at-once 108      the lives of a wave, at most
//     --client DIR       another clients/typescript, such as the released one
//     --sleep            the matches are stored, fall asleep as soon as nobody is connected, and are put to sleep under their players
//     --short            the form of the tests: a dev build, short leases, and one life for each fault and stage

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { loadClient } from "../launch/client.mjs";
import { machine } from "../launch/report.mjs";
import { buildDuel } from "./lives/game.mjs";
import { judge } from "./lives/judge.mjs";
import { CELLS } from "./lives/plan.mjs";
import { meetings, seedReport, story } from "./lives/report.mjs";
import { playSeed } from "./lives/seed.mjs";
import { readOptions } from "./rig/options.mjs";
import { Site, say } from "./rig/site.mjs";

const numbers = { lives: [2000, CELLS, 100_000], "at-once": [2 * CELLS, CELLS / 3, 1000] };
const options = readOptions({ numbers, flags: ["short", "sleep"], folders: ["client"], isSeeded: true });
if (options.short) options.lives = CELLS;
const client = await loadClient(options.client);
const games = await buildDuel(options);
const lives = [];
let [passed, failed] = [0, 0];
for (let seed = options.first; seed <= options.last; seed++) {
  const site = new Site(join(options.logs, `seed-${seed}`));
  const run = await playSeed(seed, site, { client, games, options });
  site.close();
  const faults = judge(run);
  console.log(seedReport(seed, run, faults));
  writeFileSync(join(site.logs, "stories.txt"), run.lives.map((life) => story(life, faults)).join("\n"));
  writeFileSync(join(site.logs, "record.json"), JSON.stringify({ ...run, faults }));
  lives.push(...run.lives);
  if (faults.length > 0) failed++;
  else passed++;
}

const verdict = `${lives.length.toLocaleString("en")} lives; ${passed} of ${passed + failed} seeds without a violation.`;
const text = `${meetings(lives)}\n\n${verdict}\n${machine()}`;
console.log(text);
say(`${passed} passed, ${failed} failed; the logs are in ${options.logs}`);
process.exit(failed > 0 ? 1 : 0);
