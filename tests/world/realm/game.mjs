// Builds the template `zone` of this checkout with audited.ts, in two versions between which the run upgrades. They are interpreted,
// which saves the time of compiling them.

import { cpSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { command } from "../rig/games.mjs";
import { Site, say } from "../rig/site.mjs";

/** The name of the template's module and world. */
export const NAME = "template-game";
export const VERSIONS = ["1.0.0", "2.0.0"];

const TEMPLATE = new URL("../../../wasm-sdk/typescript/templates/zone/", import.meta.url);
const { transformSync } = createRequire(new URL("../../../clients/typescript/", import.meta.url))("esbuild");
const { code } = transformSync(readFileSync(new URL("shared/world.ts", TEMPLATE), "utf8"), { loader: "ts" });
/** @type {typeof import("../../../wasm-sdk/typescript/templates/zone/shared/world.ts")} The template's maps and prices. */
export const RULES = await import(`data:text/javascript,${encodeURIComponent(code)}`);

/** @typedef {{ config: string, modules: Buffer[], compiled: string }} Game `compiled` is the folder of the nodes' shared code. */

/** @type {(options: { binary: string, logs: string, sleep?: boolean }) => Promise<Game>} */
export async function buildRealm({ binary, logs, sleep }) {
  say(`building the game; the logs are in ${logs}`);
  const { dir } = new Site(logs);
  const [source, built, config, compiled] = ["audited.ts", "audited.wasm", "world.toml", "compiled"].map((name) => join(dir, name));
  for (const part of ["match.ts", "shared", "world.toml"]) cpSync(new URL(part, TEMPLATE), join(dir, part), { recursive: true });
  cpSync(new URL("audited.ts", import.meta.url), source);
  mkdirSync(compiled);

  const [world, dungeons] = [readFileSync(config, "utf8"), 'max = 100, empty_after = "60s"'];
  if (!world.includes(dungeons)) throw new Error(`the template's world.toml lacks: ${dungeons}`);
  writeFileSync(config, world.replace(dungeons, 'max = 4, empty_after = "1s"'));

  const modules = [];
  for (const version of VERSIONS) {
    writeFileSync(join(dir, "edition.ts"), `export const EDITION = ${JSON.stringify({ version, ...(sleep && { sleepAfterMs: 1 }) })};\n`);
    await command(binary, "build", source, "--out", built, "--no-compile");
    modules.push(readFileSync(built));
  }
  return { config, modules, compiled };
}
