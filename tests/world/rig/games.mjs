// Builds the modules of a run: `cards` as `scripts/chaos launch` uses it, and race.ts. They are interpreted, which saves the time of
// compiling them.

import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildGame } from "../../launch/game.mjs";
import { environment } from "../../rig/node.mjs";
import { Site, say } from "./site.mjs";

/** Runs a command of `rookery`. */
export const command = (binary, ...words) => promisify(execFile)(binary, words, { env: environment(), timeout: 300_000 });

/** Builds the game `cards`, and race.ts once for each of `durabilities`. The option `cards` overrides the template's own durability. */
export async function buildGames({ binary, logs, cards }, durabilities = ["replicated"]) {
  say(`building the games; the logs are in ${logs}`);
  const { dir } = new Site(logs);
  const { config, first } = await buildGame(dir, { released: binary, binary, isShort: true, durability: cards });
  const modules = { cards: first };
  const [source, built, compiled] = ["race.ts", "race.wasm", "compiled"].map((name) => join(dir, name));
  cpSync(new URL("race.ts", import.meta.url), source);
  for (const durability of durabilities) {
    writeFileSync(join(dir, "durability.ts"), `export const DURABILITY = "${durability}";\n`);
    await command(binary, "build", source, "--out", built, "--no-compile");
    modules[`race-${durability}`] = readFileSync(built);
  }
  mkdirSync(compiled);
  return { config, modules, compiled };
}
