// The environment of one test case: its own proxy in front of the shared node, storage for one account, and its probes (client processes).

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { availableParallelism, networkInterfaces } from "node:os";
import { join } from "node:path";
import { Front } from "./front.mjs";
import { Probe } from "./probe.mjs";
import { silence } from "./silence.mjs";

/** @typedef {Record<string, (scene: Scene) => Promise<void>>} Cases By their names. */

/** Thrown to skip a test case when the machine lacks something that it needs. */
export class Skip extends Error {}

const NAME = "game.test";
const UNSHARE = ["unshare", ...(process.getuid?.() === 0 ? [] : ["--map-root-user"]), "--mount"];

/**
 * Returns the start of a command whose process alone sees this file as /etc/hosts.
 * @param {string} file
 */
const withHosts = (file) => [...UNSHARE, "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', file];

/** One queue of probe starts for each core, because starting an engine keeps a core busy. Each promise settles when its queue is empty. */
const queues = Array.from({ length: availableParallelism() }, () => Promise.resolve());

/**
 * Runs `start` when the earlier starts of the next queue have ended.
 * @param {() => Promise<Probe>} start
 */
function inTurn(start) {
  const started = Promise.resolve(queues.shift()).then(start);
  queues.push(Promise.allSettled([started]).then(() => {}));
  return started;
}

export class Scene {
  /** @type {Probe[]} */
  probes = [];
  /** A name and a password that no other case has. */
  login = { name: `p${randomBytes(6).toString("hex")}`, password: "correct horse battery" };
  /** @type {string | undefined} */
  #hosts;
  /** @type {(() => unknown)[]} */
  #endings = [];
  #dir;
  #prepared;

  /**
   * @param {import("../../rig/node.mjs").Node} node
   * @param {import("./probe.mjs").Launcher} launcher
   * @param {string} prepared The launcher's folder.
   */
  constructor(node, launcher, prepared) {
    this.node = node;
    this.launcher = launcher;
    this.front = new Front(node.client);
    this.#prepared = prepared;
    this.#dir = mkdtempSync(join(node.setup.dir, "case-"));
  }

  /**
   * Starts a probe, and waits until it takes orders. Probes with the same `store` share their account.
   * @param {string} [store]
   */
  async probe(store = "store") {
    if (!this.front.port) await this.front.listen("127.0.0.1");
    const folder = join(this.#dir, store);
    mkdirSync(folder, { recursive: true });
    const url = `http://${this.#hosts ? NAME : "127.0.0.1"}:${this.front.port}`;
    const { command, env } = this.launcher.launch({ url, store: folder, dir: this.#prepared });
    // Without RESOLV_MULTI, glibc may read only the first line of a name.
    const launch = { command: [...(this.#hosts ? withHosts(this.#hosts) : []), ...command], env: { ...env, RESOLV_MULTI: "on" } };
    return inTurn(async () => {
      const probe = new Probe(launch);
      this.probes.push(probe);
      await probe.do("ready");
      return probe;
    });
  }

  /** Starts a probe, and waits until it is online as a new guest. */
  async guest() {
    const probe = await this.probe();
    await probe.do("guest");
    return { probe, player: await probe.online() };
  }

  /**
   * Gives the server's name these addresses. Probes that start afterwards connect to the name.
   * @param {string[]} addresses
   */
  resolveTo(...addresses) {
    // Resolvers leave out the addresses of IPv6 on a machine that has none but ::1.
    const hasIpv6 = Object.values(networkInterfaces()).some((own) => own?.some(({ family, internal }) => family === "IPv6" && !internal));
    if (addresses.includes("::1") && !hasIpv6) throw new Skip("this machine has no IPv6");
    const file = join(this.#dir, "hosts");
    writeFileSync(file, ["127.0.0.1 localhost", ...addresses.map((address) => `${address} ${NAME}`), ""].join("\n"));
    const [program, ...words] = withHosts(file);
    if (!this.#hosts && spawnSync(program, [...words, "true"]).status !== 0) throw new Skip("no mount namespace can be made");
    this.#hosts = file;
  }

  /**
   * Makes connection attempts to the proxy's port on `host` get no answer.
   * @param {string} host
   */
  async silence(host) {
    this.#endings.push(await silence(host, this.front.port));
  }

  /**
   * Checks that the client's stored account is still this player's, with a refresh token that works.
   * @param {Probe} probe
   * @param {string | undefined} player
   */
  async assertKept(probe, player) {
    this.front.expireTokens();
    assert.equal(await probe.do("resume"), true, "the store has an account");
    assert.equal(await probe.online(), player, "the stored account is the same player's");
  }

  async end() {
    await Promise.all(this.probes.map((probe) => probe.kill()));
    this.front.close();
    await Promise.all(this.#endings.map((end) => end()));
  }
}
