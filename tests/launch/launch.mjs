// `scripts/chaos launch`: fills one database, and plays each seed on a copy of it. docs/internals/chaos.md says what happens, and what is checked.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { SHARED_CODE } from "../rig/node.mjs";
import { CardsCluster } from "./cluster.mjs";
import { Database } from "./database.mjs";
import { buildGame } from "./game.mjs";
import { readOptions } from "./options.mjs";
import { SUMMARY, seedReport, summary, summaryRow } from "./report.mjs";

const options = readOptions();
// It loads the client, whose tools a mere check of the options does not need.
const { playSeed } = await import("./seed.mjs");
const dir = mkdtempSync(join(tmpdir(), "rookery-launch."));
process.on("exit", () => rmSync(dir, { recursive: true, force: true, maxRetries: 3 }));
process.on("SIGINT", () => process.exit(130)).on("SIGTERM", () => process.exit(143));
const logs = options.logs ?? mkdtempSync(join(tmpdir(), "rookery-launch-logs."));
const say = (text) => console.error(`${(performance.now() / 1000).toFixed(0).padStart(5)} s  ${text}`);

/**
 * Fills the template database. A node of the last release creates the tables and gets the game's first edition, and then fill.sql adds the
 * players.
 */
async function fill(template, game) {
  const place = { dir: join(dir, "fill"), logs: join(logs, "fill"), config: game.config, compiled: { engines: SHARED_CODE.engines } };
  // Nothing is played, so no webhook is sent.
  const [node] = new CardsCluster({ ...place, size: 1, database: template, webhooks: "http://127.0.0.1:7790/webhooks" }).nodes;
  await node.start(options.released);
  await node.ask("PUT", "modules", game.first, 300_000);
  await node.drain();
  await template.fill(options.players);
}

say(`building the game; the logs are in ${logs}`);
const game = await buildGame(dir, options);
const template = await Database.create();
const rows = [];
try {
  say(`filling a database with ${options.players.toLocaleString("en")} players`);
  await fill(template, game);
  for (let seed = options.first; seed <= options.last; seed++) {
    say(`playing seed ${seed}`);
    const own = join(logs, `seed-${seed}`);
    mkdirSync(own, { recursive: true });
    const result = await playSeed(seed, { template, game, options, dir, logs: own });
    const report = seedReport(result);
    console.log(`\n${report}\n`);
    writeFileSync(join(own, "report.txt"), `${report}\n`);
    writeFileSync(join(own, "record.json"), JSON.stringify(result));
    rows.push(summaryRow(result));
  }
} finally {
  await template.drop();
}

const text = summary(rows, options);
console.log(text);
const passed = rows.filter((row) => row[SUMMARY.indexOf("verdict")] === "ok").length;
say(`${passed} of ${rows.length} seeds passed; the logs are in ${logs}`);
process.exit(passed === rows.length ? 0 : 1);
