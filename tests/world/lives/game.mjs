// Builds duel.ts in two editions, between which the run upgrades. They are interpreted, which saves the time of compiling them.

import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { command } from "../rig/games.mjs";
import { Site, say } from "../rig/site.mjs";
import { GRACE_MS } from "./plan.mjs";

const CONFIG = `
queues.duel = { module = "duel", teams = 2, match_on = ["life"] }
endpoints.studio = { private = true }
endpoints.test = { private = true, timeout = "30s", at_once = 256 }
`;

/** @param {{ binary: string, logs: string, sleep?: boolean }} options */
export async function buildDuel({ binary, logs, sleep }) {
  say(`building the game; the logs are in ${logs}`);
  const { dir } = new Site(logs);
  const [source, built, config, compiled] = ["duel.ts", "duel.wasm", "world.toml", "compiled"].map((name) => join(dir, name));
  cpSync(new URL("duel.ts", import.meta.url), source);
  writeFileSync(config, CONFIG);
  mkdirSync(compiled);
  const keys = { comeBack: true };
  if (sleep) Object.assign(keys, { durability: "stored", sleepAfterMs: 1 });
  const modules = [];
  for (const version of ["1.0.0", "2.0.0"]) {
    writeFileSync(join(dir, "edition.ts"), `export const EDITION = ${JSON.stringify({ version, graceMs: GRACE_MS, ...keys })};\n`);
    await command(binary, "build", source, "--out", built, "--no-compile");
    modules.push(readFileSync(built));
  }
  return { config, modules, compiled };
}
