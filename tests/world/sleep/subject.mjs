// Runs one node with its own database for `scripts/bench sleep`, and takes measurements of both.

import { execFile } from "node:child_process";
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { connect, signIn } from "../../launch/client.mjs";
import { psql } from "../../launch/database.mjs";
import { sleep, waiter } from "../../rig/waiting.mjs";
import { openCluster, openStore } from "../realm/stage.mjs";
import { command } from "../rig/games.mjs";
import { readProc } from "../rig/processes.mjs";
import { Site } from "../rig/site.mjs";

/** @import { Game } from "../realm/game.mjs" */

const TEMPLATE = new URL("../../../wasm-sdk/typescript/templates/turn-based/", import.meta.url);
const WORLD = '[worlds.land]\nentry = "town"\nzones.town = "plot"\nzones."plot-*" = { module = "plot", max = 1000000 }\n';

/** The node's settings. They raise the limits per player, since a few players do the work of thousands. */
const SETTINGS = { "limits.control": "10000/s burst 10000", "limits.time_per_player": "10s" };

/**
 * The pause before a timed start. The benchmark's other node has just started, and its remaining startup work would distort the
 * measurement.
 */
const SETTLED_MS = 1500;

const closely = waiter({ withinMs: 120_000, everyMs: 2, skipsErrors: true });

/** @type {(binary: string, logs: string) => Promise<Game>} Builds the template `turn-based` as it is, and plot.ts. */
export async function buildModules(binary, logs) {
  const { dir } = new Site(logs);
  const [built, config, compiled] = ["built.wasm", "world.toml", "compiled"].map((name) => join(dir, name));
  for (const part of ["match.ts", "shared"]) cpSync(new URL(part, TEMPLATE), join(dir, part), { recursive: true });
  cpSync(new URL("plot.ts", import.meta.url), join(dir, "plot.ts"));
  writeFileSync(config, WORLD);
  mkdirSync(compiled);
  const modules = [];
  for (const source of ["match.ts", "plot.ts"]) {
    await command(binary, "build", join(dir, source), "--out", built, "--no-compile");
    modules.push(readFileSync(built));
  }
  return { config, modules, compiled };
}

export class Subject {
  /** @type {any[]} */
  #players = [];

  /** @param {Site} site @param {import("../../rig/node.mjs").Node} node @param {any} store */
  constructor(site, node, store) {
    this.site = site;
    this.node = node;
    this.store = store;
  }

  /** @param {string} setup @param {string} logs @param {string} binary @param {Game} game */
  static async start(setup, logs, binary, game) {
    const site = new Site(logs);
    const { store } = await openStore(site, setup);
    const { nodes } = await openCluster(site, { binary, game, store, size: 1, settings: SETTINGS });
    return new Subject(site, nodes[0], store);
  }

  /** @param {string} device */
  async player(device) {
    const game = connect(this.node.url, { learnNodes: false });
    this.#players.push(game);
    await signIn(game, `the device of the player ${device}`);
    return game;
  }

  async dismissPlayers() {
    await Promise.all(this.#players.splice(0).map((game) => game.close()));
  }

  /** @param {string} statements */
  async run(statements) {
    const { server, url } = this.store;
    if (server) await psql(server.url, "-c", statements);
    else await promisify(execFile)("sqlite3", ["-bail", "-cmd", ".timeout 10000", url.replace("sqlite://", ""), statements]);
  }

  /** @type {(query: string) => Promise<number>} */
  async number(query) {
    return Number(Object.values((await this.store.rows(query))[0])[0]);
  }

  /** @type {(table: string) => Promise<string[]>} */
  async columns(table) {
    const listed = `select column_name as name from information_schema.columns where table_name = '${table}' and is_generated = 'NEVER'`;
    const rows = await this.store.rows(this.store.server ? listed : `select name from pragma_table_info('${table}')`);
    return rows.map((/** @type {{ name: string }} */ { name }) => name);
  }

  /** The size of all tables and indexes. */
  databaseBytes() {
    const pages = "select (page_count - freelist_count) * page_size from pragma_page_count, pragma_freelist_count, pragma_page_size";
    return this.number(this.store.server ? "select pg_database_size(current_database())" : pages);
  }

  /** Restarts the node, and returns the time from the start of its process until it is ready. */
  async restart() {
    await this.node.drain();
    await sleep(SETTLED_MS);
    const began = performance.now();
    this.node.spawn();
    await closely("the node is ready", async () => (await fetch(`${this.node.opsUrl}/readyz`)).ok);
    return performance.now() - began;
  }

  /** @type {(ms: number) => Promise<Record<string, number>>} What the node and its database use while nothing happens. */
  async rest(ms) {
    const operations = await this.#operations();
    const [node, database] = [this.#cpuMs(), this.store.server?.cpuMs()];
    await sleep(ms);
    const perMinute = (/** @type {number} */ used) => (60_000 * used) / ms;
    return {
      "CPU of the node (ms a minute)": perMinute(this.#cpuMs() - node),
      ...(database && { "CPU of PostgreSQL (ms a minute)": perMinute(this.store.server.cpuMs() - database) }),
      "resident memory (MiB)": Number(/VmRSS:\s*(\d+)/.exec(readProc(this.node.pid, "status"))?.[1]) / 1024,
      "operations of the store (a minute)": perMinute((await this.#operations()) - operations),
    };
  }

  async #operations() {
    const samples = (await this.node.metrics()).matchAll(/^rookery_store_seconds_count\S* (\d+)/gm);
    return [...samples].reduce((sum, [, count]) => sum + Number(count), 0);
  }

  /**
   * Returns the CPU time of the node's live threads in milliseconds. The process's own clock includes ended threads, but has a resolution
   * of only 10 ms.
   */
  #cpuMs() {
    const { pid } = this.node;
    const times = readdirSync(`/proc/${pid}/task`).map((thread) => Number(readProc(pid, `task/${thread}/schedstat`).split(" ")[0]));
    return times.reduce((sum, ns) => sum + ns / 1e6, 0);
  }
}
