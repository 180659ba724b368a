// One running probe: a client in a process of its own, which takes orders and reports as README.md describes.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { adopt } from "../../rig/node.mjs";
import { waiter } from "../../rig/waiting.mjs";

/** @typedef {{ command: string[], env?: Record<string, string> }} Launch */

/**
 * The default export of `probes/CLIENT.mjs`, which tells how to start that client's probe.
 * @typedef {object} Launcher
 * @property {boolean} keepsLoneSurrogates Whether the client's strings can hold half of a surrogate pair.
 * @property {(dir: string) => unknown} [prepare] Runs once before the cases, with an empty folder that lasts as long as they do.
 * @property {(probe: { url: string, store: string, dir: string }) => Launch} launch `store` is the folder for the account.
 */

/** @typedef {{ ok?: unknown, error?: string, link?: string, player?: string, why?: string, data?: unknown }} Report */

// This deadline only ends a case that hangs.
export const patiently = waiter({ withinMs: 120_000, everyMs: 20 });

export class Probe {
  /** @type {string[]} The orders, and all that the process has written. */
  log = [];
  /** @type {Report} The last report of the link since the last sign-in. */
  state = {};
  /** @type {unknown[]} The messages of the match. */
  data = [];
  /** @type {Report[]} */
  #answers = [];
  #child;
  #closed;
  #hasEnded = false;

  /** @param {Launch} launch */
  constructor({ command: [program, ...words], env }) {
    this.#child = spawn(program, words, { env: { ...process.env, ...env } });
    adopt(this.#child);
    this.#child.stdin.on("error", () => {});
    this.#closed = once(this.#child, "close")
      .catch((error) => this.log.push(String(error)))
      .then(() => {
        this.#hasEnded = true;
      });
    createInterface({ input: this.#child.stdout }).on("line", (line) => this.#hear(line));
    createInterface({ input: this.#child.stderr }).on("line", (line) => this.log.push(`! ${line}`));
  }

  /**
   * Sends a command to the probe, and returns its answer.
   * @param {string} order
   * @param {object} [fields]
   * @returns {Promise<Report>}
   */
  ask(order, fields) {
    if (/^(guest|register|login|resume)$/.test(order)) this.state = {};
    const line = JSON.stringify({ do: order, ...fields });
    this.log.push(`> ${line}`);
    this.#child.stdin.write(`${line}\n`);
    return this.until(`an answer to ${line}`, () => this.#answers.shift());
  }

  /**
   * Sends a command to the probe, and returns its result. Throws if the command fails.
   * @param {string} order
   * @param {object} [fields]
   */
  async do(order, fields) {
    const { ok, error } = await this.ask(order, fields);
    if (error !== undefined) throw new Error(`${order} has failed with ${error}`);
    return ok;
  }

  /** Waits until the session is open, and returns its player. */
  async online() {
    await this.until("the session is open", () => this.state.link === "online" || (this.state.link === "offline" && this.state.why));
    if (this.state.link !== "online") throw new Error(`the client has given up with ${this.state.why}`);
    return this.state.player;
  }

  /**
   * Waits until `ask` returns a truthy value. Throws if the probe's process ends first.
   * @template T
   * @param {string} what
   * @param {() => T} ask
   */
  until(what, ask) {
    return patiently(what, () => {
      const answer = ask();
      if (!answer && this.#hasEnded) throw new Error(`the probe has ended before this: ${what}`);
      return answer;
    });
  }

  async kill() {
    this.#child.kill("SIGKILL");
    await this.#closed;
  }

  /** @param {string} line */
  #hear(line) {
    this.log.push(`< ${line}`);
    if (!line.startsWith("{")) return;
    /** @type {Report} */
    const report = JSON.parse(line);
    if ("link" in report) this.state = report;
    else if ("data" in report) this.data.push(report.data);
    else this.#answers.push(report);
  }
}
