// Nodes as child processes, and their operators' HTTP.

import { spawn } from "node:child_process";
import { randomBytes, randomInt } from "node:crypto";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, symlinkSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { sleep, until } from "./waiting.mjs";

const SECRET = randomBytes(32).toString("hex");
/** The first upgraded node migrates before it is ready. */
const START_MS = 1_200_000;
/** The time that a load balancer gets to take a node out before its drain. */
const BALANCER_MS = 250;

const running = new Set();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

/** Has a child process end with this one. */
export function adopt(child) {
  running.add(child);
  return child.on("exit", () => running.delete(child));
}

/** This process's variables. Of Rookery's, only keys of the configuration are kept. */
export function environment() {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith("ROOKERY_") || name.includes("__")));
}

/** Draws three bytes of an address on loopback. A port that the system has drawn could be taken while its server restarts. */
export const loopbackNetwork = () => `127.${randomInt(64, 255)}.${randomInt(256)}`;

class Node {
  /** Whether new players and operators are sent here, as by a load balancer. */
  isListed = false;
  /** Why the process has ended, each time that nobody had told it to. */
  crashes = [];
  /** Keys of the configuration that only this node has. */
  settings = {};
  #child;

  constructor(name, host, cluster) {
    Object.assign(this, { name, host, cluster, url: `http://${host}:7710`, peer: `${host}:7711`, ops: `http://${host}:7712` });
  }

  async start(binary) {
    const { dir, logs, config, settings } = this.cluster;
    const own = {
      "node.name": this.name,
      "node.data_dir": join(dir, this.name),
      "listen.client": `${this.host}:7710`,
      "listen.peer": this.peer,
      "listen.ops": `${this.host}:7712`,
    };
    const env = environment();
    for (const [key, value] of Object.entries({ ...settings, ...own, ...this.settings }))
      env[`ROOKERY_${key.replaceAll(".", "__").toUpperCase()}`] = value;
    const log = openSync(join(logs, `${this.name}.log`), "a");
    const child = adopt(spawn(binary, ["node", "--config", config, "--exit-with-stdin"], { env, cwd: dir, stdio: ["pipe", log, log] }));
    closeSync(log);
    this.#child = child;
    child.on("exit", (code, signal) => {
      if (this.#child !== child) return;
      this.#child = undefined;
      this.isListed = false;
      this.crashes.push(`${this.name} has ended by itself with ${signal ?? code}`);
    });
    const isReady = async () => (await fetch(`${this.ops}/readyz`, { method: "HEAD", signal: AbortSignal.timeout(5000) })).ok;
    await until(`${this.name} is ready`, () => this.#child !== child || isReady(), START_MS);
    if (this.#child !== child) throw new Error(this.crashes.at(-1));
    this.isListed = true;
  }

  async drain() {
    this.isListed = false;
    await sleep(BALANCER_MS);
    await this.#end("SIGTERM");
  }

  kill() {
    return this.#end("SIGKILL");
  }

  stop() {
    this.isListed = false;
    this.#child?.kill("SIGSTOP");
  }

  cont() {
    this.#child?.kill("SIGCONT");
  }

  async #end(signal) {
    const child = this.#child;
    this.#child = undefined;
    this.isListed = false;
    if (child?.kill(signal)) await once(child, "exit");
  }

  /** A request of an operator. Its error has the `code` of the answer, or `network`. */
  async ask(method, path, body, ms = 60_000) {
    const isBytes = body instanceof Uint8Array;
    const headers = body && !isBytes ? { "content-type": "application/json" } : {};
    const request = { method, headers, body: isBytes ? body : JSON.stringify(body), signal: AbortSignal.timeout(ms) };
    const [status, answer] = await fetch(`${this.ops}/v1/${path}`, request)
      .then(async (response) => [response.status, await response.json()])
      .catch((error) => [0, { code: error.name === "TimeoutError" ? "no answer" : "network", message: error.message }]);
    if (status === 200) return answer;
    throw Object.assign(new Error(`${method} ${path} on ${this.name}: ${answer.message}`), { code: answer.code ?? `HTTP ${status}` });
  }

  async seesReady() {
    return (await this.ask("GET", "cluster", undefined, 5000)).nodes.filter(({ state }) => state === "ready").map(({ name }) => name);
  }
}

export class Cluster {
  /** `sharesEngines` gives the nodes the engines of scripts that the commands have compiled, which saves each of them some seconds. */
  constructor({ dir, logs, config, database, webhooks, sharesEngines, size = 3 }) {
    const network = loopbackNetwork();
    this.nodes = Array.from({ length: size }, (_, at) => new Node(`node-${at + 1}`, `${network}.${at + 1}`, this));
    const settings = {
      "store.url": database.url,
      "cluster.secret": SECRET,
      "cluster.seeds": this.nodes.map(({ peer }) => peer).join(","),
      "backend.gates": "cards",
      "endpoints.studio.url": webhooks,
      "endpoints.studio.events": "match.ended",
      // All players come from one address.
      "limits.accounts": "1000/s burst 2000",
    };
    Object.assign(this, { dir, logs, config, settings });
    const engines = join(process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache"), "rookery/engines");
    mkdirSync(logs, { recursive: true });
    for (const { name } of this.nodes) {
      mkdirSync(join(dir, name), { recursive: true });
      if (sharesEngines) symlinkSync(engines, join(dir, name, "engines"));
    }
  }

  /** A node that a load balancer would choose. */
  any(random) {
    return random.pick(this.nodes.filter(({ isListed }) => isListed)) ?? this.nodes[0];
  }

  async isSettled() {
    return (await Promise.all(this.nodes.map((node) => node.seesReady()))).every((ready) => ready.length === this.nodes.length);
  }

  settled() {
    return until("all nodes see each other ready", () => this.isSettled());
  }

  kill() {
    return Promise.all(this.nodes.map((node) => node.kill()));
  }
}
