// A replicated match of tests/guests/witness, which answers each input with the number of inputs that it has applied.
// The players are sessions of `rookery call`, which stay on the nodes that they are given.

import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { expect, waiter } from "../../rig/waiting.mjs";
import { BASE_ENVIRONMENT } from "./command.mjs";
import { expectCluster, formCluster, until } from "./node.mjs";

/** @typedef {import("./node.mjs").Node} Node */

const eventually = waiter({ withinMs: 60_000, everyMs: 20 });

/** @param {Node} node */
export async function publish(node) {
  const module = readFileSync(new URL("../../guests/witness/witness.wasm", import.meta.url));
  // The letter after this mark is the module's durability.
  const mark = "witness-identity:";
  module.write("r", module.indexOf(mark) + mark.length);
  await node.ask("PUT", "modules", module);
}

class Player {
  /** @type {number[]} The numbers that the match has said. */
  heard = [];
  /** @type {number[]} */
  #inputs = [];
  #isSeated = false;
  #last = "";
  /** @type {string | undefined} */
  #failure;

  /**
   * @param {Node} node
   * @param {string} match
   */
  constructor(node, match) {
    this.node = node;
    this.match = match;
    this.child = spawn(node.binary, ["call", "--url", node.url, "--within", "60s"], { env: BASE_ENVIRONMENT });
    createInterface({ input: this.child.stdout }).on("line", (line) => this.#hear(line));
    this.child.stderr.on("data", (text) => (this.#last += ` ${text}`));
    this.child.stdin.on("error", () => {});
    this.child.on("close", () => (this.#failure = this.#last));
  }

  async join() {
    this.#request({ type: "match.join" });
    await this.#await("has a seat", () => this.#isSeated);
    return this;
  }

  /** @param {number} number */
  send(number) {
    this.#inputs.push(number);
    this.#sendFrom(this.#inputs.length);
  }

  /** @param {number} number */
  async hears(number) {
    await this.#await(`hears output ${number}`, () => this.heard.length > 0);
    const heard = this.heard.splice(0).join();
    expect(heard === String(number), `the player on ${this.node.name} has heard ${heard} instead of ${number}`);
  }

  /** @type {(what: string, isSo: () => boolean) => Promise<unknown>} */
  #await(what, isSo) {
    return eventually(`the player on ${this.node.name} ${what}`, () => {
      expect(this.#failure === undefined, `the player on ${this.node.name} has given up: ${this.#failure}`);
      return isSo();
    });
  }

  /** @param {number} first The seat's inputs are numbered from 1. */
  #sendFrom(first) {
    for (let n = first; n <= this.#inputs.length; n++)
      this.#request({ type: "match.send", id: null, n, data: String(this.#inputs[n - 1]) });
  }

  /** @param {object} fields */
  #request(fields) {
    this.child.stdin.write(`${JSON.stringify({ ...fields, match: this.match })}\n`);
  }

  /** @param {string} line */
  #hear(line) {
    this.#last = line;
    const { type, key, data, n } = JSON.parse(line);
    if (type === "match.joined") this.#isSeated = true;
    if (type === "match.resend") this.#sendFrom(n);
    if (type === "match.data" && !key) this.heard.push(data.output);
  }
}

export class Match {
  /** @type {Player[]} */
  #players = [];
  #inputs = 0;

  /** @param {string} id */
  constructor(id) {
    this.id = id;
  }

  /**
   * Opens a match on `owner`, with a player on each of the other nodes, and plays a round.
   * @param {Node} owner
   * @param {Node[]} nodes
   */
  static async open(owner, nodes) {
    const create = () => owner.ask("POST", "matches", { module: "witness-replicated" });
    const match = new Match(/** @type {{ match: string }} */ (await until(`${owner.name} creates a match`, create)).match);
    const move = () => owner.ask("POST", `matches/${match.id}/move`, { to: owner.name }).then(() => false);
    await until(`${owner.name} owns the match`, async () => (await match.#places(owner)).owner === owner.name || move());
    await match.seat(nodes.filter((node) => node !== owner));
    await match.isKeptBy(nodes);
    await match.playRound();
    return match;
  }

  /**
   * Replaces the players by one on each of these nodes.
   * @param {Node[]} nodes
   */
  async seat(nodes) {
    for (const { child } of this.#players) child.kill();
    this.#players = await Promise.all(nodes.map((node) => new Player(node, this.id).join()));
  }

  /** Makes each player send an input. All players must receive each answer once, and the match must have counted all earlier inputs. */
  async playRound() {
    for (const sender of this.#players) {
      sender.send(++this.#inputs);
      await Promise.all(this.#players.map((player) => player.hears(this.#inputs)));
    }
  }

  /**
   * Waits until the match's owner and its backup are among these nodes.
   * @param {Node[]} nodes
   */
  async isKeptBy(nodes) {
    await until("the match has an owner and a backup", async () => {
      const { owner, backup } = await this.#places(nodes[0]);
      const keepers = nodes.filter(({ name }) => name === owner || name === backup);
      expect(keepers.length === 2, `its owner is ${owner}, and its backup ${backup}`);
      return true;
    });
  }

  /** @param {Node} node */
  async #places(node) {
    return /** @type {{ owner: string, backup: string | null }} */ (await node.ask("GET", `matches/${this.id}`));
  }
}

/**
 * Plays a match on each node, so that all nodes must reach each other. Then kills the first node, continues playing its match, and
 * restarts it.
 * @param {Node[]} nodes
 */
export async function playThroughKill(nodes) {
  const [victim, ...others] = nodes;
  await publish(victim);
  const [match] = await Promise.all(nodes.map((owner) => Match.open(owner, nodes)));
  await expectCluster(nodes);
  await victim.end("SIGKILL");
  await match.playRound();
  await match.isKeptBy(others);
  await formCluster(nodes);
  await match.seat([victim]);
  await match.playRound();
}
