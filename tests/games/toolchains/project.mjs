// Makes a project of a case (see play.mjs), and publishes it.

import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { waiter } from "../../rig/waiting.mjs";
import { here, run } from "./tools.mjs";

const client = readFileSync(join(here, "../../../node/assets/client.js"), "base64");
export const { Rookery } = await import(`data:text/javascript;base64,${client}`);
export const eventually = waiter({ withinMs: 90_000, everyMs: 100, skipsErrors: true });

/**
 * @param {import("./play.mjs").Case} one
 * @param {string} dir
 */
export function writeProject({ name, prepare, library }, dir) {
  writeFileSync(join(dir, "package.json"), "{}");
  prepare(dir);
  writeFileSync(join(dir, "library.mjs"), library);
  cpSync(join(here, "game.mjs"), join(dir, "game.mjs"));
  const imports = 'import { played } from "./game.mjs"; import { begin } from "./library.mjs";';
  writeFileSync(join(dir, "match.js"), `${imports}\nexport default played("${name}", begin);\n`);
}

/**
 * Publishes a file of the project, and waits until each node has compiled it.
 * @param {import("../../rig/cluster.mjs").Cluster} cluster
 * @param {string} file
 */
export async function publish({ nodes }, file) {
  const [{ setup, opsUrl }] = nodes;
  run(setup.dir, setup.binary, "module", "publish", file, "--ops", opsUrl);
  for (const node of nodes) {
    await eventually(`${node.name} has compiled ${file}`, async () => /^rookery_modules_waiting 0$/m.test(await node.metrics()));
  }
}
