// Runs one `rookery node` as a child process, injects faults, and calls its operators' API. Faults are named as in the Rust tests.
// A node never outlives this process. Tests of what users type, such as `rookery dev`, start their commands themselves.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdirSync, openSync, symlinkSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { ANY_PORTS } from "./addresses.mjs";
import { sleep, waiter } from "./waiting.mjs";

/** @typedef {import("node:child_process").ChildProcess} ChildProcess */
/** @typedef {Record<string, string>} Settings Keys of the configuration, such as `store.url`. */
/** @typedef {{ engines?: string | undefined, modules?: string | undefined }} Compiled Folders of compiled code that nodes share. */

/**
 * What the nodes of a test have in common. Each start reads it again.
 * @typedef {object} Setup
 * @property {string} dir The working directory. A node's data is in the folder of its name.
 * @property {string} [binary] Without it, each start names one.
 * @property {string} [logs] The folder of `NAME.log`; `dir` by default.
 * @property {string} [config] A file of configuration.
 * @property {Settings} [settings]
 * @property {Compiled} [compiled] `SHARED_CODE` by default. With `{}` each node compiles everything itself.
 * @property {number} [startMs] How long a start may take.
 * @property {number} [balancerMs] The time that a load balancer gets to take a node out before its drain.
 */

/**
 * Caches of compiled code that test nodes share: this user's script engines, and the modules of a short run of `scripts/test`.
 * Only this build may use these modules, because each build rewrites a module before it compiles it.
 * @type {Compiled}
 */
export const SHARED_CODE = {
  engines: join(process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache"), "rookery/engines"),
  modules: process.env.ROOKERY_TEST_COMPILED,
};

const until = waiter({ withinMs: 90_000, everyMs: 50, skipsErrors: true });

/** @type {Set<ChildProcess>} */
const running = new Set();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

/**
 * Registers a child process to be killed when this process exits.
 * @param {ChildProcess} child
 */
export function adopt(child) {
  running.add(child);
  return child.on("exit", () => running.delete(child));
}

/** Returns this process's variables. Of Rookery's, only keys of the configuration and the choice of the platform are kept. */
export function environment() {
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^ROOKERY_(?!.*__|PLATFORM$)/.test(name)));
}

export class Node {
  /** Whether new players and operators are sent here, as by a load balancer. */
  isListed = false;
  /** @type {string[]} Why the process has ended, each time that nobody had told it to. */
  crashes = [];
  /** @type {Settings} Keys that only this node has. They win over those of the setup. */
  settings = {};
  /** @type {string[]} A command that becomes the node by `exec`, such as `taskset -c 1` or `ip netns exec NAME`. */
  wrapper = [];
  /** @type {ChildProcess | undefined} */
  #child;

  /**
   * Creates a node without starting it.
   * @param {string} name
   * @param {Setup} setup
   * @param {import("./addresses.mjs").Addresses} [addresses]
   */
  constructor(name, setup, { client, peer, ops } = ANY_PORTS) {
    this.name = name;
    this.setup = setup;
    this.client = client;
    this.peer = peer;
    this.ops = ops;
  }

  get url() {
    return `http://${this.client}`;
  }

  get opsUrl() {
    return `http://${this.ops}`;
  }

  /** The node's process id, or `undefined` if it is not running. */
  get pid() {
    return this.#child?.pid;
  }

  /**
   * Starts the process, and waits until it is ready. It throws if the process ends before that.
   * @param {string} [binary]
   */
  async start(binary) {
    const child = this.spawn(binary);
    const isReady = async () => (await fetch(`${this.opsUrl}/readyz`, { method: "HEAD", signal: AbortSignal.timeout(5000) })).ok;
    await until(`${this.name} is ready`, () => this.#child !== child || isReady(), this.setup.startMs);
    if (this.#child !== child) throw new Error(this.crashes.at(-1) ?? `${this.name} was ended before it was ready`);
    this.isListed = true;
    return this;
  }

  /**
   * Starts the node's process without waiting until it is ready.
   * @param {string} [binary]
   */
  spawn(binary = this.setup.binary) {
    const { dir, logs = dir, config } = this.setup;
    const [program, ...words] = [...this.wrapper, binary, "node", ...(config ? ["--config", config] : []), "--exit-with-stdin"];
    if (!program) throw new Error(`${this.name} has no binary`);
    const env = this.#prepare();
    mkdirSync(logs, { recursive: true });
    const log = openSync(join(logs, `${this.name}.log`), "a");
    const output = this.ops === ANY_PORTS.ops ? "pipe" : log;
    const child = adopt(spawn(program, /** @type {string[]} */ (words), { env, cwd: dir, stdio: ["pipe", output, log] }));
    closeSync(log);
    this.#child = child;
    if (child.stdout) createInterface({ input: child.stdout }).on("line", (line) => this.#learnAddresses(line));
    return child.on("exit", (code, signal) => {
      if (this.#child !== child) return;
      this.#child = undefined;
      this.isListed = false;
      this.crashes.push(`${this.name} has ended by itself with ${signal ?? code}`);
    });
  }

  /** Ends the node with SIGTERM, and returns its exit code. */
  async drain() {
    this.isListed = false;
    await sleep(this.setup.balancerMs ?? 0);
    return this.#end("SIGTERM");
  }

  /** Ends the node with SIGINT, as Ctrl-C does, and returns its exit code. */
  interrupt() {
    return this.#end("SIGINT");
  }

  /** Sends SIGKILL at once, and resolves when the process is gone. */
  async kill() {
    await this.#end("SIGKILL");
  }

  /** Freezes the process. */
  stop() {
    this.isListed = false;
    this.#child?.kill("SIGSTOP");
  }

  /** Resumes a frozen process with SIGCONT. The caller decides when to set `isListed` again. */
  cont() {
    this.#child?.kill("SIGCONT");
  }

  /**
   * Makes an operator's request to a path below `/v1/`, and returns its JSON. An error has the `code` of the answer, or else
   * `no answer` or `network`.
   * @param {string} method
   * @param {string} path
   * @param {object} [body] Bytes, or what is sent as JSON.
   * @param {number} [ms]
   */
  async ask(method, path, body, ms = 60_000) {
    const isBytes = body instanceof Uint8Array;
    const headers = { ...this.#authorization(), ...(body && !isBytes && { "content-type": "application/json" }) };
    const sent = isBytes ? /** @type {Uint8Array<ArrayBuffer>} */ (body) : JSON.stringify(body);
    const [status, answer] = await fetch(`${this.opsUrl}/v1/${path}`, { method, headers, body: sent, signal: AbortSignal.timeout(ms) })
      .then(async (response) => [response.status, await response.json()])
      .catch((error) => [0, { code: error.name === "TimeoutError" ? "no answer" : "network", message: error.message }]);
    if (status >= 200 && status < 300) return answer;
    throw Object.assign(new Error(`${method} ${path} on ${this.name}: ${answer.message}`), { code: answer.code ?? `HTTP ${status}` });
  }

  /** Returns the text of `/metrics`. */
  async metrics() {
    const response = await fetch(`${this.opsUrl}/metrics`, { headers: this.#authorization() });
    if (!response.ok) throw new Error(`/metrics on ${this.name}: HTTP ${response.status}`);
    return response.text();
  }

  /**
   * Returns the names of the nodes that are ready, as this one sees them.
   * @returns {Promise<string[]>}
   */
  async seesReady() {
    /** @type {{ nodes: { name: string, state: string }[] }} */
    const { nodes } = await this.ask("GET", "cluster", undefined, 5000);
    return nodes.filter(({ state }) => state === "ready").map(({ name }) => name);
  }

  /**
   * Waits until this node sees `other` as ready. Until then, this node does not tell its clients about `other`.
   * @param {Node} other
   */
  async knows(other) {
    await until(`${this.name} sees ${other.name}`, async () => (await this.seesReady()).includes(other.name));
  }

  /**
   * Returns the name of the node that runs a match, if there is one.
   * @param {string} match
   * @returns {Promise<string | undefined>}
   */
  async ownerOf(match) {
    return (await this.ask("GET", `matches/${match}`)).owner;
  }

  /**
   * Moves a match to another node if this one owns it. A busy node may not answer in time, so the move is repeated.
   * @param {string} match
   * @param {Node} other
   */
  async handOver(match, other) {
    const move = () => this.ask("POST", `matches/${match}/move`, { to: other.name });
    await until(`${this.name} does not own the match`, async () => (await this.ownerOf(match)) !== this.name || move());
  }

  /** Makes the data folder with its links to shared code, and returns the node's variables. */
  #prepare() {
    const { dir, settings, compiled = SHARED_CODE } = this.setup;
    const data = join(dir, this.name);
    mkdirSync(data, { recursive: true, mode: 0o700 });
    for (const [cache, shared] of Object.entries(compiled)) {
      if (!shared) continue;
      mkdirSync(shared, { recursive: true, mode: 0o700 });
      if (!existsSync(join(data, cache))) symlinkSync(shared, join(data, cache));
    }
    const listeners = { "listen.client": this.client, "listen.peer": this.peer, "listen.ops": this.ops };
    const env = environment();
    for (const [key, value] of Object.entries({
      ...settings,
      "node.name": this.name,
      "node.data_dir": data,
      ...listeners,
      ...this.settings,
    }))
      env[`ROOKERY_${key.replaceAll(".", "__").toUpperCase()}`] = value;
    return env;
  }

  /** @param {string} line */
  #learnAddresses(line) {
    const found = /^rookery ready .*client=(?<client>\S+) peer=(?<peer>\S+) ops=(?<ops>\S+)/.exec(line);
    Object.assign(this, found?.groups);
  }

  /** @returns {Record<string, string>} */
  #authorization() {
    const token = this.settings["ops.token"] ?? this.setup.settings?.["ops.token"];
    return token ? { authorization: `Bearer ${token}` } : {};
  }

  /**
   * @param {NodeJS.Signals} signal
   * @returns {Promise<number | null>}
   */
  async #end(signal) {
    const child = this.#child;
    this.#child = undefined;
    this.isListed = false;
    return child?.kill(signal) ? (await once(child, "exit"))[0] : null;
  }
}
