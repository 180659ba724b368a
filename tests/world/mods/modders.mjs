// The modules of the run, and the modders who publish them.

import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../launch/client.mjs";
import { command } from "../rig/games.mjs";
import { Site, say } from "../rig/site.mjs";

/**
 * The module name in the template and in the greedy mod. Replacing it in the bytes with another name of the same length gives a new mod.
 */
export const NAME = "template-game";

export const UNLIMITED = { "limits.accounts": "100000/s burst 100000", "limits.connections": "10000" };

export async function buildModules({ binary, logs }) {
  say(`building the modules; the logs are in ${logs}`);
  const { dir } = new Site(logs);
  const project = join(dir, "arena");
  for (const part of ["common", "arena"])
    cpSync(new URL(`../../../wasm-sdk/typescript/templates/${part}`, import.meta.url), project, { recursive: true });
  for (const file of ["greedy.js", "good.js"]) cpSync(new URL(file, import.meta.url), join(project, file));
  const build = async (file) => {
    await command(binary, "build", join(project, file), "--out", join(dir, "built.wasm"));
    return readFileSync(join(dir, "built.wasm"));
  };
  return { project, arena: await build("match.ts"), greedy: await build("greedy.js"), counting: await build("good.js") };
}

export const nameOf = (number) => `mod-${String(number).padStart(NAME.length - 4, "0")}`;

export function renamed(component, number) {
  const copy = Buffer.from(component);
  for (let at = copy.indexOf(NAME); at >= 0; at = copy.indexOf(NAME, at)) copy.write(nameOf(number), at);
  return copy;
}

export class Modder {
  static async add(node, name) {
    const { token } = await node.ask("POST", "operators", { name, classes: ["mod"] });
    return Object.assign(new Modder(), { node, name, token });
  }

  /** Calls a route below `/v1/mod` as this modder. Resolves with the JSON response, even if it is an error. */
  async ask(method, path, body) {
    const headers = { authorization: `Bearer ${this.token}` };
    return (await fetch(`${this.node.opsUrl}/v1/mod${path}`, { method, headers, body })).json();
  }

  /** Publishes a component as this modder, and resolves with the mod's full name. */
  async publish(component) {
    const answer = await this.ask("PUT", "/modules", component);
    if (answer.code) throw new Error(`${this.name} cannot publish: ${answer.message} ${answer.details?.reason ?? ""}`);
    return answer.name;
  }
}

export async function guest(node) {
  const game = connect(node.url ?? node);
  await game.guest();
  return game;
}
