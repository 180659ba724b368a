// The tools that make WebAssembly. Each is installed into the user's cache when it is first used.

import { execFileSync } from "node:child_process";
import { cpSync, existsSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const EMSCRIPTEN = "4.0.9";
const BINARYEN = "121";
const WASM_BINDGEN = "0.2.131";

export const here = fileURLToPath(new URL(".", import.meta.url));
export const cache = join(process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache"), "rookery");

/**
 * @param {string} cwd
 * @param {string} program
 * @param {string[]} words
 * @returns {string} Its output.
 */
export const run = (cwd, program, ...words) => execFileSync(program, words, { cwd, encoding: "utf8", stdio: "pipe", maxBuffer: 1 << 30 });

/**
 * @param {string} dir
 * @param {string[]} packages With their versions.
 */
export function npmInstall(dir, ...packages) {
  run(dir, "npm", "install", "--no-package-lock", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline", ...packages);
}

/**
 * Installs a package of conda-forge, and returns its folder.
 * @param {string} name
 * @param {string} version
 */
function fromConda(name, version) {
  const home = join(cache, `tools/${name}-${version}`);
  if (!existsSync(join(home, "bin")))
    run(here, "micromamba", "create", "-y", "-p", home, "--override-channels", "-c", "conda-forge", `${name}=${version}`);
  return home;
}

/**
 * Runs `emcc`. Its package brings Binaryen 117, which is too old for its `-O`.
 * @param {string} dir
 * @param {string[]} words
 */
export function emcc(dir, ...words) {
  const binaryen = `EM_BINARYEN_ROOT=${fromConda("binaryen", BINARYEN)}`;
  run(dir, "micromamba", "run", "-p", fromConda("emscripten", EMSCRIPTEN), "env", binaryen, "emcc", ...words);
}

/**
 * Builds the crate beside this file, and has wasm-bindgen write the folder `pkg`.
 * @param {string} dir
 * @param {string[]} words
 */
export function wasmBindgen(dir, ...words) {
  const home = join(cache, `tools/wasm-bindgen-${WASM_BINDGEN}`);
  const [program, crate, target] = ["bin/wasm-bindgen", "crate", "target"].map((name) => join(home, name));
  const install = ["install", "--debug", "--locked", "--root", home, "--bin", "wasm-bindgen", `wasm-bindgen-cli@${WASM_BINDGEN}`];
  if (!existsSync(program)) run(dir, "cargo", ...install);
  cpSync(join(here, "crate"), crate, { recursive: true });
  const build = 'eval "$("$0")" && RUSTC=$GUEST_RUSTC cargo build --release --target wasm32-unknown-unknown --target-dir "$1"';
  run(crate, "bash", "-c", build, join(here, "../../../scripts/wasm-target"), target);
  run(dir, program, join(target, "wasm32-unknown-unknown/release/tally.wasm"), "--out-dir", "pkg", ...words);
}
