// A PostgreSQL server of the run's own. Nodes use the role `rookery`, which is no superuser; the checks use `postgres`.

import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { appendFileSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Database, psql } from "../../launch/database.mjs";
import { until } from "../../rig/waiting.mjs";
import { familyCpuMs, readProc, signalFamily } from "./processes.mjs";

export const PORT = 7720;
export const PASSWORD = randomBytes(16).toString("hex");
/** PostgreSQL's settings. `fsync` is off, since no test crashes the machine. With `mmap` a killed server leaves nothing in /dev/shm. */
export const SETTINGS = { fsync: "off", shared_buffers: "64MB", dynamic_shared_memory_type: "mmap", unix_socket_directories: "" };
export const ACCESS = ["all", "replication"].map((database) => `host ${database} all 127.0.0.0/8 scram-sha-256`);

/** A node's `store.url` for servers, relays or poolers. */
export function storeUrl(...servers) {
  const hosts = servers.map(({ host }) => `${host}:${PORT}`).join(",");
  return `postgres://rookery:${PASSWORD}@${hosts}/game${servers.length > 1 ? "?target_session_attrs=read-write" : ""}`;
}

const adminUrl = ({ host }, database) => `postgres://postgres:${PASSWORD}@${host}:${PORT}/${database}`;

export class Postgres extends Database {
  #child;

  constructor(site, name) {
    super();
    Object.assign(this, { site, name, host: site.host(), home: site.folder(name) });
    Object.assign(this, { data: join(this.home, "data"), url: adminUrl(this, "game") });
    site.onClose(() => this.kill());
  }

  /** Starts as a primary with an empty database. */
  async startEmpty(settings) {
    const file = join(this.home, "password");
    writeFileSync(file, PASSWORD);
    await this.site.run(
      "initdb",
      "-D",
      this.data,
      "-U",
      "postgres",
      "-A",
      "scram-sha-256",
      `--pwfile=${file}`,
      "-EUTF8",
      "--locale=C",
      "-N",
    );
    writeFileSync(join(this.data, "pg_hba.conf"), ACCESS.join("\n"));
    await this.#start(settings);
    await this.createGame();
    return this;
  }

  /** Starts as an asynchronous standby of a server, or of a relay to one. */
  async startStandby(source) {
    await this.site.run("pg_basebackup", "-d", adminUrl(source, "postgres"), "-D", this.data, "-R", "-N", "--checkpoint=fast");
    await this.#start();
    await until(`${this.name} streams`, () => this.count("pg_stat_wal_receiver where status = 'streaming'"));
    return this;
  }

  async #start(settings) {
    const all = Object.entries({ ...SETTINGS, listen_addresses: this.host, port: PORT, ...settings });
    appendFileSync(join(this.data, "postgresql.conf"), all.map(([key, value]) => `${key} = '${value}'\n`).join(""));
    this.#child = this.site.serve(this.name, "postgres", "-D", this.data);
    this.site.onClose(() => this.kill());
    await until(`${this.name} answers`, () => this.administer("select 1"));
  }

  createGame() {
    return this.administer(`create role rookery login password '${PASSWORD}'`, "create database game owner rookery");
  }

  /** Runs statements outside the game's database. */
  administer(...statements) {
    return psql(adminUrl(this, "postgres"), ...statements.flatMap((statement) => ["-c", statement]));
  }

  async rows(query) {
    return (await this.snapshot({ rows: query })).rows;
  }

  set(key, value) {
    return this.administer(`alter system set ${key} = '${value}'`, "select pg_reload_conf()");
  }

  promote() {
    return this.administer("select pg_promote()");
  }

  /** Ends the connections of all nodes. */
  disconnect() {
    return this.administer("select pg_terminate_backend(pid) from pg_stat_activity where usename = 'rookery'");
  }

  async restoreDumpOf(source) {
    const file = join(this.home, "dump");
    await this.site.run("pg_dump", "-Fc", "-Z0", "-f", file, source.url);
    await this.site.run("pg_restore", "--single-transaction", "-d", this.url, file);
  }

  /** A clean shutdown, which sends a standby all that was written. */
  async shutDown() {
    this.#child.kill("SIGINT");
    await once(this.#child, "exit");
  }

  kill() {
    const { pid, segment } = this.#postmaster();
    if (!pid) return;
    signalFamily(pid, "SIGKILL");
    if (segment) spawnSync("ipcrm", ["-m", segment]);
  }

  signal(signal) {
    signalFamily(this.#postmaster().pid, signal);
  }

  cpuMs() {
    return familyCpuMs(this.#postmaster().pid);
  }

  /** Returns the server's main process and its shared memory, if it runs. Under Patroni it is not a child of this process. */
  #postmaster() {
    const file = join(this.data, "postmaster.pid");
    const lines = existsSync(file) ? readFileSync(file, "utf8").split("\n") : [];
    const pid = Number(lines[0]);
    return readProc(pid, "cmdline").includes(this.data) ? { pid, segment: lines[6]?.trim().split(/\s+/)[1] } : {};
  }
}
