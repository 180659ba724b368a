// Manages the project that the operator deploys: land.ts in a folder of the run, with a new build for each deploy. The builds are
// interpreted, which saves the time of compiling them.

import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { command } from "../rig/games.mjs";

/** The name of the module and of its world. */
export const NAME = "land";
export const ZONES = ["north", "south", "east"].map((zone) => `${NAME}/${zone}`);

const WORLD = `[modules.${NAME}]
create = "clients"

[worlds.${NAME}]
entry = "north"

[worlds.${NAME}.zones]
${ZONES.map((zone) => `${zone.split("/")[1]} = { module = "${NAME}" }`).join("\n")}
`;

export class Project {
  #builds = 0;

  /**
   * @param {import("../rig/site.mjs").Site} site
   * @param {string} durability That of the ordinary matches.
   */
  constructor(site, durability) {
    this.dir = site.folder("project");
    this.durability = durability;
    this.source = join(this.dir, "land.ts");
    this.config = join(site.dir, "nodes.toml");
    cpSync(new URL("land.ts", import.meta.url), this.source);
    writeFileSync(this.config, WORLD);
  }

  /** Changes the source, and returns its new version. */
  edit() {
    const version = `${++this.#builds}.0.0`;
    writeFileSync(join(this.dir, "edition.ts"), `export const EDITION = ${JSON.stringify({ version, durability: this.durability })};\n`);
    return version;
  }

  /** @type {(binary: string, compiled: string) => Promise<import("../realm/game.mjs").Game>} Builds what the cluster begins with. */
  async first(binary, compiled) {
    const built = join(this.dir, "first.wasm");
    this.edit();
    await command(binary, "build", this.source, "--out", built, "--no-compile");
    return { config: this.config, modules: [readFileSync(built)], compiled };
  }
}
