// Builds the editions of the game. Each has new modules, a new mod and a changed page.

import { randomBytes } from "node:crypto";
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { command } from "../rig/games.mjs";
import { Site } from "../rig/site.mjs";

/** @typedef {{ number: number, words: string[], mod: Buffer, script: string }} Edition `words` are for `rookery deploy`, and `script` is a path in the page. */

const TEMPLATES = new URL("../../../wasm-sdk/typescript/templates/", import.meta.url);

const SETTINGS = `[worlds.template-game]
entry = "town"
zones.town = "template-game"
zones.meadow = "template-game"
zones."dungeon-*" = { module = "template-game", max = 100, empty_after = "5s" }

[worlds.land]
entry = "town"
zones.town = "plot"
zones."plot-*" = { module = "plot", max = 100, empty_after = "20s" }

[queues.boxes]
module = "boxes"
`;

export class Editions {
  /** @param {{ binary: string, logs: string }} options */
  constructor({ binary, logs }) {
    this.binary = binary;
    this.dir = new Site(logs).dir;
    for (const template of ["zone", "turn-based"]) cpSync(new URL(template, TEMPLATES), join(this.dir, template), { recursive: true });
    for (const file of ["zone.ts", "boxes.ts", "mod.ts", "../sleep/plot.ts"])
      cpSync(new URL(file, import.meta.url), join(this.dir, file.replace("../sleep/", "")));
    writeFileSync(join(this.dir, "world.toml"), SETTINGS);
  }

  /** @type {(number: number) => Promise<Edition>} The files of the edition before are replaced. */
  async build(number) {
    const file = (/** @type {string} */ name) => join(this.dir, name);
    writeFileSync(file("edition.ts"), `export const VERSION = "${number}.0.0";\n`);
    for (const name of ["zone", "boxes", "mod", ...(number === 1 ? ["plot"] : [])]) {
      // Four nodes that compile each module would take more time than all of the play.
      const how = name === "boxes" && number % 3 === 0 ? [] : ["--no-compile"];
      await command(this.binary, "build", file(`${name}.ts`), "--out", file(`${name}.wasm`), ...how);
    }

    const script = `game-${number}.js`;
    rmSync(file("page"), { recursive: true, force: true });
    mkdirSync(file("page"));
    writeFileSync(file(`page/${script}`), `export const art = "${randomBytes(100_000).toString("hex")}";\n`);
    writeFileSync(
      file("page/index.html"),
      `<!doctype html><title>Edition ${number}</title><script type="module" src="${script}"></script>`,
    );

    const modules = [file("zone.wasm"), "--module", file("boxes.wasm"), "--module", file("plot.wasm")];
    const words = [...modules, "--page", file("page"), "--config", file("world.toml")];
    return { number, words, mod: readFileSync(file("mod.wasm")), script };
  }
}
