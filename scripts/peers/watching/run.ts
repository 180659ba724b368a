// What scripts/bench.d/watching.sh gives to its programs, and where it finds their figures.

import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { parseArgs } from "node:util";
import { Node } from "../../../tests/games/cluster.mjs";

export type Figures = Record<string, number>;

/** The bots of `realtime` wait so long before their race. */
export const COUNTDOWN_MS = 3000;

const one = { type: "string", default: "" } as const;
const options = { binary: one, scratch: one, compiled: one, seconds: one, warmup: one };
const { values, positionals } = parseArgs({ options, allowPositionals: true });

export const words: string[] = positionals;
export const { binary, scratch } = values;
export const measuredMs: number = 1000 * Number(values.seconds);
export const warmupMs: number = 1000 * Number(values.warmup);
/** The folder with each template's component and bot. */
export const games: string = `${scratch}/games/rookery`;

export const say = (text: string): void => console.error(`${process.uptime().toFixed(0)} s: ${text}`);

/** Leaves figures for a column of a table. */
export function keep(column: string, scenario: string, figures: Figures): void {
  writeFileSync(`${scratch}/${column}.${scenario}.1`, JSON.stringify(figures));
  if (process.env.ROOKERY_BENCH_VERBOSE) say(`${column} ${scenario} ${JSON.stringify(figures)}`);
}

/** Gives a node the compiled code of earlier runs, and returns its settings. All viewers sign in from one address. */
export function prepare(name: string): Record<string, string> {
  for (const cache of ["engines", "modules"]) {
    for (const folder of [`${scratch}/${name}`, `${values.compiled}/${cache}`]) mkdirSync(folder, { recursive: true, mode: 0o700 });
    symlinkSync(`${values.compiled}/${cache}`, `${scratch}/${name}/${cache}`);
  }
  return { ROOKERY_LIMITS__ACCOUNTS: "1000000/s burst 1000000" };
}

/** A single node that keeps its recordings for a year. It is not started. */
export async function singleNode(name: string, database: string, program: string = binary): Promise<Node> {
  const servers = Array.from({ length: 3 }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  mkdirSync(database, { recursive: true });
  const node = new Node(program, scratch, name, ports);
  node.own = {
    ...prepare(name),
    ROOKERY_STORE__URL: `sqlite://${database}/rookery.db`,
    ROOKERY_CLUSTER__SECRET: "the secret of a cluster on loopback",
    ROOKERY_MATCHES__RECORDING_SIZE: "256MiB",
    ROOKERY_MATCHES__RECORDS_FOR: "365d",
    ROOKERY_MATCHES__RECORDINGS_FOR: "365d",
  };
  return node;
}

export function publish(node: Node, game: string): void {
  execFileSync(binary, ["module", "publish", `${games}/${game}.wasm`, "--ops", `http://${node.ops}`], { stdio: "pipe" });
}
