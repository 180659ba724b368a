// Makes a project of a case (see play.mjs), and a cluster that runs it.

import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Cluster, eventually } from "../cluster.mjs";
import { cache, here, run } from "./tools.mjs";

const client = readFileSync(join(here, "../../../node/assets/client.js"), "base64");
export const { Rookery } = await import(`data:text/javascript;base64,${client}`);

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
 * The nodes share this user's machine code, as those of `rookery dev` do, so that a package is not compiled four times.
 * @param {string} binary
 * @param {string} dir
 * @param {Record<string, string>} settings
 */
export function startCluster(binary, dir, settings) {
  return Cluster.start(binary, dir, (node) => {
    for (const folder of [join(cache, "engines"), join(dir, node)]) mkdirSync(folder, { recursive: true, mode: 0o700 });
    symlinkSync(join(cache, "engines"), join(dir, node, "engines"));
    return settings;
  });
}

/**
 * Publishes a file of the project, and waits until each node has compiled it.
 * @param {Cluster} cluster
 * @param {string} file
 */
export async function publish({ nodes }, file) {
  const { dir, binary, ops } = nodes[0];
  run(dir, binary, "module", "publish", file, "--ops", `http://${ops}`);
  for (const node of nodes) {
    await eventually(`${node.name} has compiled ${file}`, async () => /^rookery_modules_waiting 0$/m.test(await node.ask("/metrics")));
  }
}
