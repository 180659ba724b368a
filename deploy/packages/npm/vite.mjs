// The entry point `rookery/vite`. Loads the Vite plugin from the game's `.rookery` folder, which it first generates in a fresh clone.

import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

/**
 * @param {{ server?: string }} [options]
 * @returns {Promise<{ name: string }[]>}
 */
export default async function rookery(options) {
  const project = projectAround(process.cwd());
  const plugin = path.join(project, ".rookery", "vite.mjs");
  const command = fileURLToPath(new URL("rookery.mjs", import.meta.url));
  if (!existsSync(plugin)) execFileSync(process.execPath, [command, "sdk", project], { stdio: "inherit" });
  return (await import(pathToFileURL(plugin).href)).default(options);
}

/**
 * @param {string} dir
 * @returns {string}
 */
function projectAround(dir) {
  if (["match.ts", "match.js", ".rookery/game.ts"].some((file) => existsSync(path.join(dir, file)))) return dir;
  if (path.dirname(dir) !== dir) return projectAround(path.dirname(dir));
  throw new Error(`rookery/vite: there is no match.ts in or above ${process.cwd()}; import .rookery/vite.mjs of your game by its path`);
}
