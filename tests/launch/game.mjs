// Builds the template `cards` with extras.ts, in two editions: the one that is live, and the one that is published during the run.

import { execFile } from "node:child_process";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { environment } from "../rig/node.mjs";

export const MODULE = "cards";
/** Amounts of gold, as the template and extras.ts have them. */
export const GOLD = { won: 10, welcome: 50, pack: 100, backs: { blue: 10, plum: 30, night: 100 } };

const PLAIN = "export const checked = (back) => back;";
const WITH_ZOD = `import { z } from "zod";
const Back = z.enum(["red", "blue", "plum", "night"]);
export const checked = (back) => Back.parse(back);`;

/**
 * Builds both editions of the game. With `isShort` it leaves out zod and keeps the scripts interpreted, because three nodes on busy cores
 * take half a minute to compile one.
 */
export async function buildGame(dir, { released, binary, isShort, durability = "stored" }) {
  const project = join(dir, MODULE);
  const run = (program, ...words) => promisify(execFile)(program, words, { cwd: dir, env: environment() });
  const build = async (program, edition, source) => {
    writeFileSync(join(project, "edition.ts"), `${source}\nexport const EDITION = ${edition};\n`);
    await run(program, "build", join(project, "match.ts"), "--out", "edition.wasm", ...(isShort ? ["--no-compile"] : []));
    return readFileSync(join(dir, "edition.wasm"));
  };

  await run(released, "new", MODULE, "--lang", "ts", "--template", "cards");
  cpSync(new URL("extras.ts", import.meta.url), join(project, "extras.ts"));
  const rules = readFileSync(join(project, "match.ts"), "utf8");
  const exported = 'export { functions } from "./shop.ts";';
  if (!rules.includes(exported)) throw new Error(`the template's match.ts lacks the line: ${exported}`);
  const gates = "export const gates = {";
  const extended = rules.replace(exported, 'import { gates as extraGates } from "./extras.ts";\nexport { functions } from "./extras.ts";');
  writeFileSync(
    join(project, "match.ts"),
    extended
      .replace(gates, `${gates} ...extraGates,`)
      .replace(/ +durability: .*\n/, "")
      .replace(/static manifest.* = \{/, `$& durability: "${durability}",`),
  );
  if (!isShort) {
    const zod = new URL("../games/node_modules/zod", import.meta.url);
    if (!existsSync(zod)) throw new Error("zod is not installed: scripts/chaos launch installs it in tests/games");
    cpSync(zod, join(project, "node_modules/zod"), { recursive: true });
  }
  const first = await build(released, 1, PLAIN);
  return { config: join(project, "world.toml"), first, second: await build(binary, 2, isShort ? PLAIN : WITH_ZOD) };
}
