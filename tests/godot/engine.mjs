// Shared helpers of the Godot tests: a new game, running instances of it, and counted checks.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { eventually, expect } from "../rig/waiting.mjs";

export { eventually, expect };

export const GODOT = process.env.GODOT ?? "godot";
export const WAIT_MS = 60_000;
const HERE = fileURLToPath(new URL(".", import.meta.url));
const COMPLAINT = /^(SCRIPT ERROR|ERROR|WARNING)|[Ll]eaked|still in use/;
const counts = { passed: 0, failed: 0 };
const children = [];
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
});

/**
 * @param {string} sentence
 * @param {() => unknown} body
 */
export async function check(sentence, body) {
  try {
    await body();
    counts.passed += 1;
    console.log(`ok    ${sentence}`);
  } catch (error) {
    counts.failed += 1;
    console.log(`FAIL  ${sentence}\n      ${String(error.message).replaceAll("\n", "\n      ")}`);
  }
}

/** Prints the counts, and ends the process. */
export function verdict() {
  console.log(`${counts.passed} passed, ${counts.failed} failed`);
  process.exit(counts.failed ? 1 : 0);
}

/** A running engine or export. A script in it prints lines `report JSON`, and reads orders from a file. */
export class Instance {
  /** @type {string[]} */
  lines = [];
  /** @type {Record<string, any>} The last report. */
  report = {};

  /**
   * @param {string[]} command
   * @param {string} orders The file of its orders.
   * @param {Record<string, string | undefined>} env
   */
  constructor([program, ...words], orders, env) {
    this.orders = orders;
    this.child = spawn(program, words, { env: { ...env, ROOKERY_TEST_ORDERS: orders }, stdio: ["ignore", "pipe", "pipe"] });
    this.ended = once(this.child, "close");
    children.push(this.child);
    for (const input of [this.child.stdout, this.child.stderr]) {
      createInterface({ input }).on("line", (line) => {
        if (line.startsWith("report ")) this.report = JSON.parse(line.slice(7));
        else this.lines.push(line);
      });
    }
  }

  /** The errors and warnings in the instance's output, each with the line after it. */
  get complaints() {
    return this.lines.flatMap((line, at) => (COMPLAINT.test(line) ? [`${line}\n${this.lines[at + 1] ?? ""}`] : []));
  }

  /**
   * @param {string} what
   * @param {(report: Record<string, any>) => unknown} holds
   */
  until(what, holds) {
    const seen = () => `${what}: ${JSON.stringify(this.report)}\n${this.lines.slice(-12).join("\n")}`;
    const probe = () => {
      expect(this.child.exitCode === null, `it has ended before ${seen()}`);
      return this.report.frames && holds(this.report);
    };
    return eventually(seen, probe, WAIT_MS);
  }

  /**
   * Sends a command to checks/audit.gd, and waits until it is carried out.
   * @param {string} order
   */
  async order(order) {
    writeFileSync(`${this.orders}.new`, order);
    renameSync(`${this.orders}.new`, this.orders);
    if (order !== "quit") await this.until(`the order "${order}" is taken`, (report) => report.order === order);
  }

  /** Quits the instance as a player would, and expects that it has reported no error and no leak. */
  async quit() {
    await this.order("quit");
    await eventually("it has quit", () => this.child.exitCode !== null, WAIT_MS);
    await this.ended;
    expect(this.child.exitCode === 0 && !this.complaints.length, `exit code ${this.child.exitCode}\n${this.complaints.join("\n")}`);
  }
}

/** A game's folder, with its Godot project. */
export class Game {
  #instances = 0;

  /**
   * @param {string} binary
   * @param {string} work An empty folder.
   * @param {string} [empty] The name of a game that begins with no files. Without it the game is the template's race.
   */
  constructor(binary, work, empty) {
    [this.binary, this.work] = [resolve(binary), resolve(work)];
    this.dir = join(this.work, empty ?? "race");
    this.project = join(this.dir, "godot");
    const homes = { XDG_DATA_HOME: join(this.work, "data"), XDG_CONFIG_HOME: join(this.work, "config") };
    this.env = { ...process.env, ...homes, ROOKERY_BIN: this.binary };
    mkdirSync(this.dir, { recursive: true });
    if (!empty) this.rookery("new", this.dir, "--client", "godot");
  }

  /** @param {string[]} words */
  rookery(...words) {
    return execFileSync(this.binary, words, { cwd: this.dir, encoding: "utf8", stdio: "pipe" });
  }

  /**
   * @param {string} file From the game's folder.
   * @param {string | RegExp} old
   * @param {string} replacement
   */
  edit(file, old, replacement) {
    const text = readFileSync(join(this.dir, file), "utf8");
    expect(text.replace(old, replacement) !== text, `${file} has no ${old}`);
    writeFileSync(join(this.dir, file), text.replace(old, replacement));
  }

  /**
   * Copies a file of this folder into the game's.
   * @param {string} from
   * @param {string} to
   */
  add(from, to) {
    copyFileSync(join(HERE, from), join(this.dir, to));
  }

  /** Adds checks/audit.gd as an autoload, and imports the project. */
  async audit() {
    this.add("checks/audit.gd", "godot/audit.gd");
    this.edit("godot/project.godot", "[display]", '[autoload]\n\nAudit="*res://audit.gd"\n\n[display]');
    await this.engine("--import");
  }

  /**
   * Starts `rookery dev`, and returns the command-line argument that connects a game to it.
   * @param {string[]} modules
   */
  async dev(...modules) {
    const { lines } = this.start("env", "-C", this.dir, this.binary, "dev", ...modules, "--port", "0", "--no-open");
    const said = () => lines.join("\n");
    const [, address] = await eventually(said, () => /ready .*client=(\S+)/m.exec(said()), 3 * WAIT_MS);
    return `--rookery-url=${address}`;
  }

  /** @param {string[]} command */
  start(...command) {
    return new Instance(command, join(this.work, `orders-${++this.#instances}`), this.env);
  }

  /**
   * Starts the game without a window.
   * @param {string[]} words
   */
  play(...words) {
    return this.start(GODOT, "--headless", "--max-fps", "60", "--path", this.project, ...words);
  }

  /**
   * Runs the engine to its end, and returns its exit code and output. Fails if it prints an error or warning.
   * @param {string[]} words
   */
  async engine(...words) {
    const run = this.start(GODOT, "--headless", "--path", this.project, ...words);
    const [code] = await run.ended;
    expect(!run.complaints.length, run.complaints.join("\n"));
    return { code, said: run.lines.join("\n") };
  }
}
