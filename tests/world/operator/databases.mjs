// Provides the same databases as `scripts/chaos realm`, with backups and restores. Each node reaches PostgreSQL through a proxy of its
// own, which can fail or lead to a promoted standby. The run's own reads bypass the proxies.

import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { until } from "../../rig/waiting.mjs";
import { postgres, sqlite } from "../realm/stage.mjs";
import { PORT, Postgres, storeUrl } from "../rig/postgres.mjs";
import { openProxy } from "./proxy.mjs";

/** @import { Site } from "../rig/site.mjs" */
/**
 * @typedef {object} Database
 * @property {string[]} urls One for each node.
 * @property {(query: string) => Promise<any[]>} rows
 * @property {(meanwhile: () => Promise<unknown>, how: { node?: number, isSilent: boolean }) => Promise<void>} away
 * @property {() => Promise<() => Promise<unknown>>} backUp Returns the function that restores this backup.
 * @property {() => Promise<() => Promise<unknown>>} [cutStandbyOff] Returns the function that kills the primary and promotes the standby.
 */

/** @type {(site: Site, setup: string) => Promise<Database>} */
export async function openDatabase(site, setup) {
  return setup === "sqlite" ? onSqlite(site) : onPostgres(site);
}

/** @type {(site: Site) => Database} */
function onSqlite(site) {
  const { url, rows, away } = sqlite(site);
  const run = (/** @type {string} */ command) =>
    promisify(execFile)("sqlite3", ["-bail", "-cmd", ".timeout 10000", url.replace("sqlite://", ""), command], { cwd: site.dir });
  return {
    urls: [url],
    rows,
    away: (meanwhile) => away(meanwhile, true),
    backUp: () => run(".backup backup.db").then(() => () => run(".restore backup.db")),
  };
}

/** @type {(site: Site) => Promise<Database>} */
async function onPostgres(site) {
  let { server: primary } = await postgres(site);
  const nowhere = site.host();
  const proxies = await Promise.all([1, 2, 3].map(() => openProxy(site, primary.host, PORT)));
  let standbys = 0;
  return {
    urls: proxies.map((proxy) => storeUrl(proxy)),
    rows: (query) => until("the database answers", () => primary.rows(query), 30_000),

    async away(meanwhile, { node, isSilent }) {
      const failing = node === undefined ? proxies : [proxies[node]];
      await Promise.all(failing.map((proxy) => proxy.change(isSilent ? { isCut: true } : { target: nowhere, severs: true })));
      await meanwhile();
      await Promise.all(failing.map((proxy) => proxy.change({ target: primary.host, isCut: false })));
    },

    async backUp() {
      const file = join(primary.home, "backup");
      await site.run("pg_dump", "-Fc", "-Z0", "-f", file, primary.url);
      return async () => {
        await primary.administer("drop database game with (force)", "create database game owner rookery");
        await site.run("pg_restore", "--single-transaction", "-d", primary.url, file);
      };
    },

    async cutStandbyOff() {
      const stream = await site.relay(() => primary);
      const standby = await new Postgres(site, `standby-${++standbys}`).startStandby(stream);
      stream.close();
      return async () => {
        primary.kill();
        await standby.promote();
        primary = standby;
        await Promise.all(proxies.map((proxy) => proxy.change({ target: primary.host, severs: true })));
      };
    },
  };
}
