// Owns the folders, addresses and servers of one part of a run. Closing it, or the exit of this process, stops everything that was started
// there.

import { execFile, execFileSync, spawn } from "node:child_process";
import { chmodSync, chownSync, closeSync, mkdirSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { loopbackNetwork } from "../../rig/addresses.mjs";
import { Relay } from "../../rig/relay.mjs";
import { PORT } from "./postgres.mjs";
import { signalFamily } from "./processes.mjs";

const idOfNobody = (flag) => Number(execFileSync("id", [flag, "nobody"]));
/** The user that runs the servers: `nobody` if this process is root, since PostgreSQL and PgBouncer refuse to run as root. */
const USER = process.getuid() === 0 ? { uid: idOfNobody("-u"), gid: idOfNobody("-g") } : {};

const open = new Set();
process.on("exit", () => {
  for (const site of open) site.close();
});
process.on("SIGINT", () => process.exit(130)).on("SIGTERM", () => process.exit(143));

export const say = (text) => console.error(`${(performance.now() / 1000).toFixed(0).padStart(5)} s  ${text}`);

export class Site {
  #network = loopbackNetwork();
  #hosts = 0;
  #endings = [];

  constructor(logs) {
    this.logs = logs;
    this.dir = mkdtempSync(join(tmpdir(), "rookery-world."));
    chmodSync(this.dir, 0o711);
    mkdirSync(logs, { recursive: true });
    open.add(this);
  }

  /** A new address on loopback. */
  host() {
    return `${this.#network}.${++this.#hosts}`;
  }

  /** Opens a `Relay` on a host of its own, at the port of the databases. */
  async relay(target, link) {
    const relay = await Relay.open(target, link, { host: this.host(), port: PORT });
    this.onClose(() => relay.close());
    return relay;
  }

  /** A new folder that belongs to the servers' user. */
  folder(name) {
    const path = join(this.dir, name);
    mkdirSync(path, { mode: 0o700 });
    if (USER.uid) chownSync(path, USER.uid, USER.gid);
    return path;
  }

  /** Runs a command to its end, as the servers' user. */
  run(program, ...words) {
    return promisify(execFile)(program, words, this.#surroundings());
  }

  /** Starts a server whose output goes to `name`.log. */
  serve(name, program, ...words) {
    const log = openSync(join(this.logs, `${name}.log`), "a");
    const child = spawn(program, words, { ...this.#surroundings(), stdio: ["ignore", log, log] });
    closeSync(log);
    this.onClose(() => child.exitCode === null && child.signalCode === null && signalFamily(child.pid, "SIGKILL"));
    return child;
  }

  /** Registers a cleanup function. `ending` must be synchronous, since it may run while this process exits. */
  onClose(ending) {
    this.#endings.push(ending);
  }

  close() {
    open.delete(this);
    while (this.#endings.length > 0) this.#endings.pop()();
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }

  #surroundings() {
    return { ...USER, cwd: this.dir, env: { PATH: `${process.env.ROOKERY_POSTGRES_BIN}:${process.env.PATH}`, LC_ALL: "C.UTF-8" } };
  }
}
