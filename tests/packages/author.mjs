// Simulates a game author with a new home directory, Node.js and a shell, and no other program.

import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { eventually, expect } from "../browser/stage.mjs";

export class Author {
  constructor(home, registry) {
    const PATH = path.join(home, "bin");
    mkdirSync(PATH, { recursive: true });
    for (const program of ["node", "npm", "npx", "sh"]) {
      symlinkSync(String(execFileSync("sh", ["-c", `command -v ${program}`])).trim(), path.join(PATH, program));
    }
    this.home = home;
    this.env = { HOME: home, TMPDIR: home, PATH, npm_config_registry: registry, npm_config_noproxy: "127.0.0.1", npm_config_yes: "true" };
  }

  /** Starts a command line as a terminal does. */
  start(line) {
    const shell = spawn("sh", ["-c", line], { cwd: this.home, env: this.env, detached: true });
    const job = { output: "", ended: new Promise((resolve) => shell.on("close", resolve)) };
    for (const stream of [shell.stdout, shell.stderr]) stream.on("data", (text) => (job.output += text));
    job.interrupt = () => shell.exitCode === null && shell.signalCode === null && process.kill(-shell.pid, "SIGINT");
    process.on("exit", job.interrupt);
    shell.on("close", () => process.off("exit", job.interrupt));
    job.says = (pattern) =>
      eventually(
        () => `${pattern} in: ${job.output}`,
        () => pattern.exec(job.output),
        90000,
      );
    return job;
  }

  async run(line, expected = 0) {
    const job = this.start(line);
    expect((await job.ended) === expected, `${line}: ${job.output}`);
    return job.output;
  }

  /** Replaces `old` with `replacement` in a file of the home directory, and returns the number of the changed line. */
  edit(file, old, replacement) {
    const text = readFileSync(path.join(this.home, file), "utf8");
    expect(text.includes(old), `${file} has no ${old}`);
    this.write(file, text.replace(old, replacement));
    return text.slice(0, text.indexOf(old)).split("\n").length;
  }

  write(file, bytes) {
    mkdirSync(path.dirname(path.join(this.home, file)), { recursive: true });
    writeFileSync(path.join(this.home, file), bytes);
  }
}
