// The arguments that scripts/bench.d/watching.sh passes to its programs, and the files in which they return their figures.

import { execFileSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { Node, type Setup } from "../../../tests/rig/node.mjs";
import { waiter } from "../../../tests/rig/waiting.mjs";

export type Figures = Record<string, number>;

/** How long the bots of `realtime` wait before their race starts. */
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

/** Writes the figures of one scenario and column to a file, from which the benchmark builds its table. */
export function keep(column: string, scenario: string, figures: Figures): void {
  writeFileSync(`${scratch}/${column}.${scenario}.1`, JSON.stringify(figures));
  if (process.env.ROOKERY_BENCH_VERBOSE) say(`${column} ${scenario} ${JSON.stringify(figures)}`);
}

export const eventually = waiter({ withinMs: 90_000, everyMs: 100, skipsErrors: true });

/**
 * The setup of the benchmark's nodes. They reuse the compiled code of earlier runs. The account rate limit is raised, because all viewers
 * sign in from one address.
 */
export const setup: Setup = {
  binary,
  dir: scratch,
  compiled: { engines: `${values.compiled}/engines`, modules: `${values.compiled}/modules` },
  settings: { "limits.accounts": "1000000/s burst 1000000" },
};

/** A single node that keeps its recordings for a year. It is not started. */
export function singleNode(name: string, database: string): Node {
  mkdirSync(database, { recursive: true });
  const node = new Node(name, setup);
  node.settings = {
    "store.url": `sqlite://${database}/rookery.db`,
    "cluster.secret": "the secret of a cluster on loopback",
    "matches.recording_size": "256MiB",
    "matches.records_for": "365d",
    "matches.recordings_for": "365d",
  };
  return node;
}

export function publish(node: Node, game: string): void {
  execFileSync(binary, ["module", "publish", `${games}/${game}.wasm`, "--ops", node.opsUrl], { stdio: "pipe" });
}
