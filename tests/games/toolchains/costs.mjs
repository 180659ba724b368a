// What `scripts/bench physics --only memory` runs: what replicated matches of packages with a large initial memory cost three nodes.
// Usage: node costs.mjs BINARY. It prints a table.

import { mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { WebSocket } from "ws";
import { eventually } from "../cluster.mjs";
import cases from "./cases/large-memory.mjs";
import { publish, Rookery, startCluster, writeProject } from "./project.mjs";
import { run } from "./tools.mjs";

const [MATCHES, STEPS] = [12, 8];

/** The allocator has returned the memory of compiling by then. */
const SETTLE_MS = 15_000;

const binary = resolve(process.argv[2]);
const sum = (numbers) => numbers.reduce((all, one) => all + Number(one), 0);

/**
 * Returns the figures of one match: resident memory, bytes to its backup, and the CPU time of a failed step.
 * @param {import("../cluster.mjs").Cluster} cluster
 * @param {string} name
 */
async function measure({ nodes }, name) {
  const statuses = () => nodes.map((node) => readFileSync(`/proc/${node.process.pid}/status`, "utf8"));
  const residentKib = () => sum(statuses().map((text) => /RssAnon:\s*(\d+)/.exec(text)[1]));
  const metric = async (family) => {
    const texts = await Promise.all(nodes.map((node) => node.ask("/metrics")));
    return sum(texts.map((text) => new RegExp(`^rookery_${family} (.*)`, "m").exec(text)[1]));
  };
  const players = [];
  const play = async (nth) => {
    const player = new Rookery(`http://${nodes[nth % nodes.length].client}`, { WebSocket });
    players.push(player);
    await player.guest();
    const match = await player.join(await player.create(name));
    await eventually("the match has a backup", async () => (await nodes[0].ask(`/v1/matches/${match.id}`)).backup);
    for (let step = 0; step < STEPS; step++) await match.send("step");
    return match;
  };
  await Promise.all([...nodes.keys()].map(play));
  await sleep(SETTLE_MS);
  const [kib, sent, matches] = [residentKib(), await metric("replication_bytes_total"), []];
  for (let nth = 0; nth < MATCHES; nth++) matches.push(await play(nth));
  const figures = [
    `${((residentKib() - kib) / 1024 / MATCHES).toFixed(1)} MiB`,
    `${(((await metric("replication_bytes_total")) - sent) / 1024 / MATCHES).toFixed(0)} KiB`,
  ];
  const cpu = await metric("cpu_seconds_total");
  await Promise.allSettled(matches.map((match) => match.send("fail")));
  figures.push(`${((1000 * ((await metric("cpu_seconds_total")) - cpu)) / MATCHES).toFixed(0)} ms`);
  for (const player of players) player.close();
  return figures;
}

console.log("| package | a match begins with | module | resident, with its backup | sent to the backup | a failed step and its undo |");
console.log("| --- | --- | --- | --- | --- | --- |");
for (const one of cases) {
  const dir = mkdtempSync(join(tmpdir(), `rookery-${one.name}-`));
  let cluster;
  try {
    writeProject(one, dir);
    const [, initial] = /begins with (\d+ MiB)/.exec(run(dir, binary, "build", "--no-compile", "--out", "module.wasm"));
    const size = `${(statSync(join(dir, "module.wasm")).size / 2 ** 20).toFixed(1)} MiB`;
    cluster = await startCluster(binary, dir, { ...one.settings, ROOKERY_LIMITS__ACCOUNTS: "1000/s burst 1000" });
    await publish(cluster, "module.wasm");
    console.log(`| ${[one.name, initial, size, ...(await measure(cluster, one.name))].join(" | ")} |`);
  } finally {
    await cluster?.stop("SIGKILL");
    rmSync(dir, { recursive: true });
  }
}
process.exit();
