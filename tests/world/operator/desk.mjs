// Runs the operator's commands as they would be typed, and reads the database directly to compare with their output. Each command is
// logged to commands.log.

import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { sleep } from "../../rig/waiting.mjs";
import { command } from "../rig/games.mjs";

/** @import { Node } from "../../rig/node.mjs" */
/** @import { Look, Probe, Reading } from "./record.mjs" */

const PROBE_EVERY_MS = 500;
const PROBE_MS = 5000;

export class Desk {
  /**
   * @param {{ binary: string, logs: string }} paths
   * @param {import("./databases.mjs").Database} database
   * @param {import("./game.mjs").Project} project
   */
  constructor({ binary, logs }, database, project) {
    Object.assign(this, { binary, database, project, log: join(logs, "commands.log") });
  }

  /** @type {(node: Node, ...words: string[]) => Promise<{ code: number | null, stdout: string, stderr: string }>} */
  async type(node, ...words) {
    const began = new Date().toISOString();
    const { code = 0, stdout, stderr } = await command(this.binary, ...words, "--ops", node.ops).catch((error) => error);
    const shown = words.includes("--json") ? stdout.replace(/\n\s*/g, " ") : stdout;
    appendFileSync(this.log, `${began} to ${new Date().toISOString()} on ${node.name}: ${words.join(" ")}: ${code}\n${stderr}${shown}\n`);
    return { code, stdout, stderr };
  }

  /** @type {(node: Node, ...words: string[]) => ReturnType<Desk["type"]>} Deploys the project as it is now. */
  deploy(node, ...words) {
    return this.type(node, "deploy", this.project.source, "--no-compile", ...words);
  }

  /** @returns {Promise<Reading>} */
  async read() {
    const found = await this.database.rows(
      `select m.id, m.name, m.kind, m.status, m.reason, m.owner, m.owner_generation as generation, v.version as build,
         s.active as release, r.previous, (select version from modules join module_heads using (digest)) as published
       from release_state s left join releases r on r.number = s.active
         left join matches m on true left join modules v on v.digest = m.digest`,
    );
    const [{ release, previous, published: build }] = found;
    const rows = found.filter(({ id }) => id).map(({ release, previous, published, ...row }) => row);
    return { at: Date.now(), rows, release, previous, build };
  }

  /** @type {(node: Node) => Promise<Look>} */
  async look(node) {
    const at = Date.now();
    const [text, json] = await Promise.all([this.type(node, "status"), this.type(node, "status", "--json")]);
    const parsed = json.code === 0 ? JSON.parse(json.stdout) : undefined;
    return { at, codes: [text.code, json.code], text: text.stdout, json: parsed, reading: await this.read() };
  }
}

/** @type {(node: Node, probes: Probe[], isOver: () => boolean) => Promise<void>} Asks `/readyz` all the time, as a load balancer does. */
export async function probe(node, probes, isOver) {
  while (!isOver()) {
    // The pause counts too, so that a stall of this process shows.
    const at = Date.now() + PROBE_EVERY_MS;
    await sleep(PROBE_EVERY_MS);
    const answer = await fetch(`${node.opsUrl}/readyz`, { method: "HEAD", signal: AbortSignal.timeout(PROBE_MS) }).catch(() => undefined);
    probes.push({ node: node.name, at, ms: Date.now() - at, status: answer?.status });
  }
}
