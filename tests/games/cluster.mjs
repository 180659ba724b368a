// Three nodes on loopback with one SQLite file.

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { openSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

/**
 * Asks until the answer is truthy. An exception counts as no answer.
 * @template T
 * @param {string} what
 * @param {() => Promise<T> | T} ask
 * @returns {Promise<NonNullable<T>>}
 */
export async function eventually(what, ask) {
  let cause;
  for (const until = Date.now() + 90_000; Date.now() < until; await sleep(100)) {
    try {
      const answer = await ask();
      if (answer) return answer;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`waited in vain until ${what}`, { cause });
}

export class Node {
  /** @type {import("node:child_process").ChildProcess | undefined} */
  process;
  /** @type {Record<string, string>} Variables of this node alone. */
  own = {};

  /**
   * @param {string} binary
   * @param {string} dir
   * @param {string} name
   * @param {number[]} ports Of clients, peers and operators.
   */
  constructor(binary, dir, name, ports) {
    Object.assign(this, { binary, dir, name });
    [this.client, this.peer, this.ops] = ports.map((port) => `127.0.0.1:${port}`);
  }

  /** @param {Record<string, string>} shared */
  async start(shared) {
    const env = {
      ...process.env,
      ...shared,
      ...this.own,
      ROOKERY_NODE__NAME: this.name,
      ROOKERY_NODE__DATA_DIR: join(this.dir, this.name),
      ROOKERY_LISTEN__CLIENT: this.client,
      ROOKERY_LISTEN__PEER: this.peer,
      ROOKERY_LISTEN__OPS: this.ops,
    };
    const log = openSync(join(this.dir, `${this.name}.log`), "a");
    // The node ends with this process, however that ends.
    this.process = spawn(this.binary, ["node", "--exit-with-stdin"], { env, cwd: this.dir, stdio: ["pipe", log, log] });
    await eventually(`${this.name} is ready`, async () => (await fetch(`http://${this.ops}/readyz`)).ok);
  }

  /** @param {NodeJS.Signals} signal */
  async stop(signal) {
    if (this.process?.kill(signal)) await once(this.process, "exit");
    this.process = undefined;
  }

  /**
   * Moves a match to another node if this one owns it. A busy node may not answer in time, so the move is repeated.
   * @param {string} id
   * @param {Node} other
   */
  async handOver(id, other) {
    await eventually(`${this.name} does not own the match`, async () => {
      const { owner } = await this.ask(`/v1/matches/${id}`);
      return owner !== this.name || this.ask(`/v1/matches/${id}/move`, { to: other.name });
    });
  }

  /**
   * A request of the operators' interface; with a body, a POST.
   * @param {string} path
   * @param {object} [body]
   */
  async ask(path, body) {
    const token = this.own.ROOKERY_OPS__TOKEN;
    const headers = { "content-type": "application/json", ...(token && { authorization: `Bearer ${token}` }) };
    const answer = await fetch(`http://${this.ops}${path}`, { headers, ...(body && { method: "POST", body: JSON.stringify(body) }) });
    if (!answer.ok) throw new Error(`${path}: ${answer.status} ${await answer.text()}`);
    return path === "/metrics" ? answer.text() : answer.json();
  }
}

export class Cluster {
  /**
   * @param {string} binary
   * @param {string} dir
   * @param {(name: string) => Record<string, string>} [variablesOf] More configuration of each node.
   */
  static async start(binary, dir, variablesOf = () => ({})) {
    const servers = Array.from({ length: 9 }, () => createServer().listen(0, "127.0.0.1"));
    await Promise.all(servers.map((server) => once(server, "listening")));
    const ports = servers.map((server) => server.address().port);
    await Promise.all(servers.map((server) => once(server.close(), "close")));
    const cluster = new Cluster();
    cluster.nodes = [1, 2, 3].map((number) => new Node(binary, dir, `node-${number}`, ports.splice(0, 3)));
    for (const node of cluster.nodes) node.own = variablesOf(node.name);
    cluster.shared = {
      ROOKERY_CLUSTER__SECRET: randomBytes(32).toString("hex"),
      ROOKERY_CLUSTER__SEEDS: cluster.nodes.map((node) => node.peer).join(","),
      ROOKERY_STORE__URL: `sqlite://${join(dir, "rookery.db")}`,
      // Otherwise the light matches would leave the node of the heavy ones.
      ROOKERY_CLUSTER__REBALANCE: "false",
    };
    await cluster.startStopped();
    return cluster;
  }

  async startStopped() {
    await Promise.all(this.nodes.filter((node) => !node.process).map((node) => node.start(this.shared)));
    const seesAll = async (node) => (await node.ask("/v1/cluster")).nodes.filter(({ state }) => state === "ready").length === 3;
    for (const node of this.nodes) await eventually(`${node.name} sees all nodes`, () => seesAll(node));
  }

  /** @param {NodeJS.Signals} signal */
  async stop(signal) {
    await Promise.all(this.nodes.map((node) => node.stop(signal)));
  }
}
