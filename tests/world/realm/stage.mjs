// The nodes and the database of a run, with the game published: one node on SQLite, or three on PostgreSQL.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { promisify } from "node:util";
import { onHost } from "../../rig/addresses.mjs";
import { Cluster } from "../../rig/cluster.mjs";
import { adopt, SHARED_CODE } from "../../rig/node.mjs";
import { inTime, until } from "../../rig/waiting.mjs";
import { Postgres, storeUrl } from "../rig/postgres.mjs";

/** @import { Settings } from "../../rig/node.mjs" */
/** @import { Site } from "../rig/site.mjs" */
/**
 * @typedef {object} Store
 * @property {string} url
 * @property {(query: string) => Promise<any[]>} rows
 * @property {(column: string) => string} text
 * @property {(meanwhile: () => Promise<unknown>, isSilent: boolean) => Promise<void>} away
 */

export const SETUPS = ["sqlite", "postgres"];

const START_MS = 120_000;

/** @type {(site: Site) => Store} */
export function sqlite({ dir }) {
  const file = join(dir, "rookery.db");
  const words = ["-bail", "-cmd", ".timeout 10000", file];
  return {
    url: `sqlite://${file}`,
    rows: async (query) =>
      JSON.parse((await promisify(execFile)("sqlite3", ["-json", ...words, query], { maxBuffer: 2 ** 28 })).stdout || "[]"),
    text: (column) => `cast(${column} as text)`,
    async away(meanwhile) {
      const locker = spawn("sqlite3", words, { stdio: ["pipe", "pipe", "inherit"] });
      const ended = once(adopt(locker), "exit");
      locker.stdin.write("begin exclusive; select 'locked';\n");
      await inTime(15_000, once(locker.stdout, "data"));
      await meanwhile();
      locker.stdin.end();
      await ended;
    },
  };
}

/** @type {(site: Site, settings?: object) => Promise<Store & { server: Postgres }>} */
export async function postgres(site, settings) {
  const server = await new Postgres(site, "postgres").startEmpty(settings);
  const allow = (/** @type {boolean} */ isAllowed) => server.administer(`alter database game allow_connections ${isAllowed}`);
  return {
    server,
    url: storeUrl(server),
    rows: (query) => server.rows(query),
    text: (column) => `convert_from(${column}, 'utf8')`,
    async away(meanwhile, isSilent) {
      if (isSilent) server.signal("SIGSTOP");
      else await allow(false).then(() => server.disconnect());
      await meanwhile();
      if (isSilent) server.signal("SIGCONT");
      else await allow(true);
    },
  };
}

/** @type {(site: Site, setup: string) => Promise<{ store: Store, size: number }>} */
export async function openStore(site, setup) {
  return setup === "sqlite" ? { store: sqlite(site), size: 1 } : { store: await postgres(site), size: 3 };
}

/**
 * Starts the nodes, and waits until the world is online. `own` has the settings of each node alone.
 * @param {Site} site
 * @param {{ binary: string, game: import("./game.mjs").Game, store: { url: string }, size: number, settings?: Settings, own?: Settings[] }} given
 */
export async function openCluster(site, { binary, game, store, size, settings, own = [] }) {
  const { dir, logs } = site;
  const compiled = { engines: SHARED_CODE.engines, modules: game.compiled };
  // All players come from one address.
  const all = { "store.url": store.url, "limits.accounts": "1000/s burst 2000", ...settings };
  const addresses = Array.from({ length: size }, () => onHost(site.host()));
  const cluster = new Cluster({ dir, logs, binary, compiled, config: game.config, startMs: START_MS, settings: all }, addresses);
  // A node with seeds waits for peers at each start.
  if (size === 1) delete cluster.settings["cluster.seeds"];
  for (const [at, node] of cluster.nodes.entries()) Object.assign(node.settings, own[at]);
  site.onClose(() => cluster.kill());
  await cluster.start();
  for (const module of game.modules) await cluster.nodes[0].ask("PUT", "modules", module, START_MS);
  for (const node of cluster.nodes) await until("the world is online", async () => (await node.ask("GET", "worlds")).worlds[0].online);
  return cluster;
}
