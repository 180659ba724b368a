// Measures what mods cost the game and each other, with the default quotas. docs/internals/benchmarks.md has the method.
//
//     scripts/bench mods [OPTION...]
//
//     --only hostile,thousand   the parts to run
//     --rounds 3                turns with and without the hostile mods; the table has the worst with, and the median without
//     --seconds 20              seconds measured in a turn
//     --mods 1000               published mods, of which 20 are played

import { machine, table, writePage } from "../launch/report.mjs";
import { beside } from "./mods/hostile.mjs";
import { buildModules } from "./mods/modders.mjs";
import { among } from "./mods/thousand.mjs";
import { readOptions } from "./rig/options.mjs";

const PARTS = { hostile: beside, thousand: among };
const numbers = { rounds: [3, 1, 100], seconds: [20, 1, 3600], mods: [1000, 21, 100_000] };
const options = readOptions({ numbers, parts: Object.keys(PARTS), hasTable: true });
const modules = await buildModules(options);

const rows = [];
const shown = (number) => (typeof number === "number" ? number.toFixed(number < 100 && number % 1 ? 2 : 0) : (number ?? ""));
/**
 * Adds a measurement to the report. If the baseline `without` is given, `limit` applies to the ratio to it. `limit` is a maximum, unless
 * `isLeast`.
 */
function note(what, value, { without, limit, isLeast } = {}) {
  const compared = without === undefined ? value : value / without;
  const held = limit === undefined ? "" : (isLeast ? compared >= limit : compared <= limit) ? "yes" : "**no**";
  rows.push([what, shown(value), shown(without), without === undefined ? "" : shown(compared), shown(limit), held]);
}
for (const part of options.only) await PARTS[part](options, modules, note);

const text = `${table(["", "with them", "without", "ratio", "limit", "held"], rows)}

Size: ${options.rounds} rounds of ${options.seconds} s, and ${options.mods} mods.
${machine()}`;
console.log(text);
if (options.write) writePage("benchmarks.md", "mods", text);
process.exit(text.includes("**no**") ? 1 : 0);
