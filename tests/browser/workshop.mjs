// A working directory in which tests run shell commands as a game author would type them, and the servers that those commands start.

import { spawn } from "node:child_process";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { freePort } from "../rig/addresses.mjs";
import { eventually, expect } from "../rig/waiting.mjs";

const START_MS = 90000;

export class Workshop {
  #jobs = new Set();
  #env;

  constructor(binary, dir) {
    this.dir = path.resolve(dir);
    mkdirSync(path.join(dir, "bin"), { recursive: true });
    symlinkSync(path.resolve(binary), path.join(dir, "bin/rookery"));
    this.#env = { ...process.env, PATH: `${this.dir}/bin:${process.env.PATH}:/usr/sbin`, NO_COLOR: "1" };
    process.on("exit", () => this.#jobs.forEach((job) => job.interrupt()));
  }

  /** Starts a command line in a process group of its own, as a terminal does. */
  start(line) {
    const shell = spawn("sh", ["-c", line], { cwd: this.dir, env: this.#env, detached: true, stdio: ["ignore", "pipe", "pipe"] });
    const job = { output: "", ended: new Promise((resolve) => shell.on("close", resolve)) };
    for (const stream of [shell.stdout, shell.stderr]) stream.on("data", (text) => (job.output += text));
    job.interrupt = () => {
      if (this.#jobs.delete(job)) process.kill(-shell.pid, "SIGINT");
      return job.ended;
    };
    job.says = (pattern) =>
      eventually(() => `${pattern} in: ${job.output}`, () => {
        expect(this.#jobs.has(job), `${line} has ended: ${job.output}`);
        return pattern.exec(job.output);
      }, START_MS);
    this.#jobs.add(job);
    shell.on("close", () => this.#jobs.delete(job));
    return job;
  }

  async run(line) {
    const job = this.start(line);
    expect((await job.ended) === 0, `${line}: ${job.output}`);
    return job.output;
  }

  edit(file, old, replacement) {
    const text = readFileSync(path.join(this.dir, file), "utf8");
    expect(text.includes(old), `${file} has no ${old}`);
    writeFileSync(path.join(this.dir, file), text.replace(old, replacement));
  }

  /** Starts a node that serves a folder or its releases, and nginx by deploy/load-balancers/nginx-path.conf. Returns the page's URL and the node's `ops`. */
  async behindNginx(folder = "", options = "") {
    const page = folder && `--page-dir ${folder}`;
    const listen = ["client", "peer", "ops"].map((name) => `--listen-${name} 127.0.0.1:0`).join(" ");
    const [, client, ops] = await this.start(`exec rookery node ${page} ${options} ${listen}`).says(/client=(\S+) .* ops=(\S+)/);
    const front = `127.0.0.1:${await freePort()}`;
    const files = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${this.dir}/nginx-${kind};`);
    const config = readFileSync(new URL("../../deploy/load-balancers/nginx-path.conf", import.meta.url), "utf8")
      .replace("listen 8080", `listen ${front}`)
      .replace("127.0.0.1:7700", client)
      .replace("http {", `http { access_log off; ${files.join(" ")}`);
    writeFileSync(path.join(this.dir, "nginx.conf"), config);
    const nginx = this.start('exec nginx -e stderr -c "$PWD/nginx.conf" -g "daemon off; master_process off; pid $PWD/nginx.pid;"');
    const url = `http://${front}/game/`;
    await eventually(() => `nginx answers: ${nginx.output}`, () => fetch(url).catch(() => false));
    return { url, ops };
  }

  async end() {
    await Promise.all([...this.#jobs].map((job) => job.interrupt()));
  }
}
