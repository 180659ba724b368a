// Measures all that could grow. Tables come from the catalogue, folders from the disk and metrics from their page, so nothing new is missed.

import { lstatSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { readProc } from "../rig/processes.mjs";

/** @import { Node } from "../../rig/node.mjs" */
/** @import { Venue } from "./venue.mjs" */
/** @import { Reading } from "./judge.mjs" */

/** @type {(venue: Venue) => Promise<Reading[]>} */
export async function sample({ store, cluster, site }) {
  const readings = await tables(store);
  for (const node of cluster.nodes)
    readings.push(...folders(node.name, join(site.dir, node.name)), ...usage(node), ...(await series(node)));
  // The nodes' working directory, which also has a SQLite database.
  return [...readings, ...folders("site", site.dir, ["postgres", ...cluster.nodes.map(({ name }) => name)])];
}

/** @type {(store: any) => Promise<Reading[]>} The bytes are those on the disk, with indexes. */
async function tables(store) {
  const catalogue = store.server
    ? "select relname as name, pg_total_relation_size(relid) as bytes from pg_stat_user_tables"
    : "select s.tbl_name as name, sum(d.pgsize) as bytes from dbstat d cross join sqlite_schema s on s.name = d.name group by 1";
  /** @type {{ name: string, bytes: number }[]} */
  const all = await store.rows(catalogue);
  /** @type {{ name: string, count: number }[]} */
  const counts = await store.rows(all.map(({ name }) => `select '${name}' as name, count(*) as count from "${name}"`).join(" union all "));
  return [
    ...counts.map(({ name, count }) => /** @type {Reading} */ (["database", "table", name, "rows", count])),
    ...all.map(({ name, bytes }) => /** @type {Reading} */ (["database", "table", name, "bytes", bytes])),
  ];
}

/** @type {(place: string, dir: string, skipped?: string[]) => Reading[]} A file counts as a folder with one file. */
function folders(place, dir, skipped = []) {
  /** @type {(path: string) => number[]} A node may delete a file meanwhile. */
  const sizes = (path) => {
    try {
      const found = lstatSync(path);
      return found.isDirectory() ? readdirSync(path).flatMap((name) => sizes(join(path, name))) : [found.size];
    } catch (/** @type {any} */ error) {
      if (error.code === "ENOENT") return [];
      throw error;
    }
  };
  return readdirSync(dir).flatMap((name) => {
    if (skipped.includes(name)) return [];
    const [found, entry] = [sizes(join(dir, name)), name.replace(place, "NAME")];
    return /** @type {Reading[]} */ ([
      [place, "folder", entry, "files", found.length],
      [place, "folder", entry, "bytes", found.reduce((sum, size) => sum + size, 0)],
    ]);
  });
}

/** @type {(node: Node) => Reading[]} The memory is without the pages of the binary, which the kernel reads and drops as it likes. */
function usage({ name, pid }) {
  const status = readProc(pid, "status");
  const field = (/** @type {string} */ key) => Number(new RegExp(`^${key}:\\s*(\\d+)`, "m").exec(status)?.[1]);
  return [
    [name, "process", "memory", "resident bytes", 1024 * (field("RssAnon") + field("RssShmem") + field("VmSwap"))],
    [name, "process", "mappings", "mappings", readProc(pid, "maps").split("\n").length - 1],
    [name, "process", "threads", "threads", field("Threads")],
    [name, "process", "open files", "descriptors", readdirSync(`/proc/${pid}/fd`).length],
  ];
}

/** @type {(node: Node) => Promise<Reading[]>} */
async function series(node) {
  const names = (await node.metrics()).match(/^\w+/gm) ?? [];
  return [...Map.groupBy(names, (name) => name)].map(([name, { length }]) => [node.name, "metric", name, "series", length]);
}
