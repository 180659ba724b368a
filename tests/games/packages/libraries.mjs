// Loads the physics packages under test, both for a match and for Node.js.

import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const here = fileURLToPath(new URL(".", import.meta.url));

export const PACKAGES = Object.keys(JSON.parse(readFileSync(join(here, "package.json"), "utf8")).dependencies);

/** @param {string} name */
export const sceneOf = (name) => (name.includes("rapier") ? "rapier.js" : "box2d.js");

/**
 * Loads a package and its scene in Node.js. Node.js cannot import `.wasm`, so it gets the `-compat` build of a package that does.
 * @param {string} name
 */
export async function inNode(name) {
  const { Scene } = await import(`./${sceneOf(name)}`);
  if (name === "box2d-wasm") {
    const wasmBinary = readFileSync(join(here, "node_modules/box2d-wasm/dist/umd/Box2D.simd.wasm"));
    return new Scene(await (await import(name)).default({ wasmBinary }));
  }
  const library = (await import(name.replace(/(-compat)?$/, "-compat"))).default;
  await library.init();
  return new Scene(library);
}

/**
 * Writes a project whose match is made by this call of a function of game.js, and returns its script.
 * @param {string} dir
 * @param {string} name
 * @param {string} call Source code that can refer to `Scene` and `library`.
 */
export function writeProject(dir, name, call) {
  if (mkdirSync(dir, { recursive: true })) symlinkSync(join(here, "node_modules"), join(dir, "node_modules"));
  for (const file of ["game.js", "rows.js", "saving.js", sceneOf(name)]) cpSync(join(here, file), join(dir, file));
  const library = name === "box2d-wasm" ? "await imported()" : name.endsWith("-compat") ? "(await imported.init(), imported)" : "imported";
  const imports = `import imported from "${name}"; import * as game from "./game.js"; import { Scene } from "./${sceneOf(name)}";`;
  writeFileSync(join(dir, "match.js"), `${imports}\nconst library = ${library};\nexport default game.${call};\n`);
  writeFileSync(join(dir, "saving.test.js"), `${imports} import { testSaving } from "./saving.js";\ntestSaving(${library});\n`);
  return join(dir, "match.js");
}
