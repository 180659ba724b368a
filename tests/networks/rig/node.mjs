// Runs a node on a simulated machine. Unlike the node of tests/rig, it gets no name or addresses from the test, so the manual's settings
// determine them.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, mkdirSync, writeFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { dirname, join } from "node:path";
import { expect, waiter } from "../../rig/waiting.mjs";
import { BASE_ENVIRONMENT, run } from "./command.mjs";
import { DISK } from "./machine.mjs";

/** @typedef {{ nodes: { name: string, state: string }[], sources: { addresses?: { address: string }[] }[] }} ClusterView */

export const until = waiter({ withinMs: 60_000, everyMs: 200, skipsErrors: true });
export const OPS_TOKEN = "the-token-of-the-operators-0123456789";

/** Environment variables that adapt a node to the test machine's disk and its limit of open files. */
const LOCAL = { ROOKERY_NODE__DATA_DIR: `${DISK}/data`, ROOKERY_LIMITS__CONNECTIONS: "500" };
const ROUTINE = /^\S+ +(INFO|DEBUG) |"level":"(INFO|DEBUG)"|^rookery ready /;

/** @type {(host: string, port: number) => string} */
export const withPort = (host, port) => (isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`);

export class Node {
  /** @type {number | string | undefined} The exit code or the signal with which its last run has ended. */
  exit;
  /** @type {string[]} A command that runs the node and its commands. */
  wrapper = [];
  /** @type {import("node:child_process").ChildProcess | undefined} */
  #child;
  #log = "";

  /**
   * @param {import("./machine.mjs").Machine} machine
   * @param {import("./recipes.mjs").Recipe} recipe
   * @param {import("./site.mjs").Options} options
   */
  constructor(machine, recipe, { binary, logs }) {
    this.machine = machine;
    this.recipe = recipe;
    this.binary = binary;
    this.logFile = join(logs, `${machine.name}.log`);
  }

  get name() {
    return this.recipe.env.ROOKERY_NODE__NAME ?? this.machine.name;
  }

  /** The node's process id, or `undefined` if it is not running. */
  get pid() {
    return this.#child?.pid;
  }

  get url() {
    return `http://${withPort(this.machine.address, 7700)}`;
  }

  /** The lines of its last run that an operator would notice: warnings, errors, and the message with which it has ended. */
  get complaints() {
    return this.#log.split("\n").filter((line) => line && !ROUTINE.test(line));
  }

  /**
   * Changes keys of the configuration, and removes those that are `null` from the environment.
   * @param {Record<string, string | null>} settings
   */
  set(settings) {
    for (const [key, value] of Object.entries(settings)) {
      const variable = `ROOKERY_${key.replaceAll(".", "__").toUpperCase()}`;
      if (value === null) delete this.recipe.env[variable];
      else this.recipe.env[variable] = value;
    }
    return this;
  }

  /** Starts the node's process without waiting until it is ready. */
  spawn() {
    const [program, ...words] = this.#prepare(this.recipe.command);
    const child = spawn(program, words, { env: { ...BASE_ENVIRONMENT, ...this.recipe.env, ...LOCAL } });
    [this.#child, this.#log, this.exit] = [child, "", undefined];
    for (const output of [child.stdout, child.stderr]) {
      output.on("data", (text) => {
        this.#log += text;
        appendFileSync(this.logFile, text);
      });
    }
    child.on("close", (code, signal) => {
      [this.#child, this.exit] = [undefined, code ?? String(signal)];
    });
  }

  /**
   * Sends a signal, and returns how the process has ended.
   * @param {NodeJS.Signals} signal
   */
  async end(signal) {
    if (!this.#child) throw new Error(`${this.name} has already ended with ${this.exit}`);
    this.#child.kill(signal);
    await once(this.#child, "close");
    return this.exit;
  }

  /**
   * Runs `rookery doctor` on the node's machine, with its settings.
   * @param {string[]} flags
   */
  async doctor(...flags) {
    const config = this.recipe.config ? ["--config", this.recipe.config] : [];
    const outcome = await run(this.#prepare(["doctor", ...config, ...flags]), { ...this.recipe.env, ...LOCAL });
    appendFileSync(this.logFile, `== doctor has ended with ${outcome.code}\n${outcome.stdout}${outcome.stderr}==\n`);
    return outcome;
  }

  /**
   * Requests a health check endpoint. If the node does not answer, it returns `isOk: false` instead of throwing.
   * @param {"readyz" | "healthz"} name
   */
  async probe(name) {
    try {
      const response = await this.#fetch(name, {}, 5000);
      return { isOk: response.ok, body: (await response.text()).trim() };
    } catch {
      return { isOk: false, body: "" };
    }
  }

  /**
   * Makes an operator's request to a path below `/v1/`, and returns its JSON.
   * @param {string} method
   * @param {string} path
   * @param {object} [body] Bytes, or what is sent as JSON.
   * @returns {Promise<unknown>}
   */
  async ask(method, path, body) {
    const isJson = body && !Buffer.isBuffer(body);
    const token = this.recipe.env.ROOKERY_OPS__TOKEN ?? OPS_TOKEN;
    const headers = { authorization: `Bearer ${token}`, ...(isJson && { "content-type": "application/json" }) };
    const sent = Buffer.isBuffer(body) ? new Uint8Array(body) : JSON.stringify(body);
    const response = await this.#fetch(`v1/${path}`, { method, headers, body: sent }, 60_000);
    if (!response.ok) throw new Error(`${method} ${path} on ${this.name}: ${await response.text()}`);
    return response.json();
  }

  async view() {
    return /** @type {ClusterView} */ (await this.ask("GET", "cluster"));
  }

  /** @type {(path: string, request: RequestInit, ms: number) => Promise<Response>} */
  #fetch(path, request, ms) {
    return fetch(`http://${withPort(this.machine.address, 7702)}/${path}`, { ...request, signal: AbortSignal.timeout(ms) });
  }

  /**
   * Writes the recipe's files, and returns the whole command.
   * @param {string[]} words
   */
  #prepare(words) {
    for (const [path, text] of Object.entries(this.recipe.files)) {
      const outside = path.startsWith("/etc/") ? join(this.machine.disk, path) : path;
      mkdirSync(dirname(outside), { recursive: true });
      writeFileSync(outside, text);
    }
    return [...this.machine.wrapper, ...this.wrapper, this.binary, ...words];
  }
}

/**
 * Throws unless each of the nodes is ready, and sees all of them ready.
 * @param {Node[]} nodes
 */
export async function expectCluster(nodes) {
  for (const node of nodes) {
    const { isOk, body } = await node.probe("readyz");
    expect(isOk, `${node.name} is not ready: ${node.exit === undefined ? body : `it has ended with ${node.exit}`}`);
    const members = (await node.view()).nodes;
    for (const { name } of nodes) {
      const state = members.find((member) => member.name === name)?.state;
      expect(state === "ready", `${node.name} sees ${name} as ${state ?? "absent"}`);
    }
  }
  return true;
}

/**
 * Starts those of the nodes that do not run, and waits until all are one cluster.
 * @param {Node[]} nodes
 * @param {number} [withinMs]
 */
export async function formCluster(nodes, withinMs) {
  for (const node of nodes) if (!node.pid) node.spawn();
  await until("the nodes form a cluster", () => nodes.some(({ pid }) => !pid) || expectCluster(nodes), withinMs);
  for (const { name, pid, exit } of nodes) expect(pid, `${name} has ended with ${exit}`);
}
