// Measures the ticks of matches while their node compresses an engine's WebAssembly. docs/internals/benchmarks.md has the method.
//
//     scripts/bench pages [OPTION...]
//
//     --rounds 5        files that are compressed, one after the other, each after three quiet seconds
//     --matches 100     matches of `arena`, with one player each
//     --megabytes 30    the size of a file

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { machine, table, writePage } from "../launch/report.mjs";
import { Node } from "../rig/node.mjs";
import { sleep, until } from "../rig/waiting.mjs";
import { wasmOf } from "../rig/wasm.mjs";
import { median } from "./bench/requests.mjs";
import { guest, UNLIMITED } from "./mods/modders.mjs";
import { command } from "./rig/games.mjs";
import { readOptions } from "./rig/options.mjs";
import { Site, say } from "./rig/site.mjs";

const REQUESTS = 20;
const QUIET_MS = 3000;
const BUCKET = /^rookery_match_tick_late_seconds_bucket\{.*le="(.+?)"/;
const COMPRESSIONS = 'rookery_page_compressions_total{outcome="kept"}';

/** @typedef {Map<string, number>} Series The values of metrics by their names and labels, and `seconds` as the time of the reading. */

const numbers = { rounds: [5, 1, 20], matches: [100, 1, 2000], megabytes: [30, 1, 200] };
const { binary, logs, rounds, matches, megabytes, write } = readOptions({ numbers, hasTable: true });
const site = new Site(logs);
const node = await new Node("node-1", { dir: site.dir, logs, binary, settings: UNLIMITED }).start();
site.onClose(() => node.kill());

/** @returns {Promise<Series>} */
async function read() {
  const samples = (await node.metrics()).matchAll(/^(rookery_(?:match_tick_late|page)_\S+) (\S+)$/gm);
  return new Map([...samples.map(([, name, value]) => [name, Number(value)]), ["seconds", performance.now() / 1000]]);
}

/**
 * Runs `work`, and adds each metric's increase during it to `sum`.
 * @param {Series} sum
 * @param {() => Promise<unknown>} work
 */
async function during(sum, work) {
  const before = await read();
  await work();
  for (const [name, value] of await read()) sum.set(name, (sum.get(name) ?? 0) + value - (before.get(name) ?? 0));
}

/** @param {Series} sum */
function ticksOf(sum) {
  const buckets = [...sum].filter(([name]) => BUCKET.test(name)).map(([name, count]) => [Number(BUCKET.exec(name)[1]) * 1000, count]);
  const ticks = buckets.at(-1)[1];
  return {
    hz: ticks / matches / sum.get("seconds"),
    p99Ms: buckets.find(([, count]) => count >= 0.99 * ticks)[0] || Infinity,
    missed: sum.get('rookery_match_tick_late_total{module="arena"}') ?? 0,
    ticks,
  };
}

say(`deploying ${rounds} files of ${megabytes} MB; the logs are in ${logs}`);
const [project, page] = ["arena", "page"].map((name) => join(site.dir, name));
await command(binary, "new", project, "--template", "arena");
mkdirSync(page);
for (let round = 1; round <= rounds; round++) writeFileSync(join(page, `${round}.wasm`), wasmOf(megabytes * 1e6, round));
await command(binary, "deploy", project, "--page", page, "--ops", node.opsUrl);
await until("the page is on the node's disk", async () => (await read()).get("rookery_page_cache_bytes") >= rounds * megabytes * 1e6);
for (let count = 0; count < matches; count++) {
  const game = await guest(node);
  await game.join((await game.request("match.create", { module: "arena" })).match);
}
await sleep(QUIET_MS);

const [quiet, busy, heldMs, tookMs] = [new Map(), new Map(), [], []];
for (let round = 1; round <= rounds; round++) {
  say(`round ${round} of ${rounds}`);
  const ask = () => fetch(`${node.url}/${round}.wasm`, { method: "HEAD", headers: { "accept-encoding": "gzip, br" } });
  await during(quiet, () => sleep(QUIET_MS));
  await during(busy, async () => {
    const began = performance.now();
    await Promise.all(Array.from({ length: REQUESTS }, ask));
    heldMs.push(performance.now() - began);
    await until("the file is compressed", async () => (await ask()).headers.has("content-encoding"));
    tookMs.push(performance.now() - began);
  });
}

const [without, beside] = [quiet, busy].map(ticksOf);
const verdict = (holds) => (holds ? "yes" : "**no**");
const rows = [
  ["ticks a second and match", beside.hz.toFixed(2), without.hz.toFixed(2), "98 % of quiet", verdict(beside.hz >= 0.98 * without.hz)],
  ["lateness of a tick, p99, at most (ms)", beside.p99Ms, without.p99Ms, "", ""],
  ["ticks more than one interval late", `${beside.missed} of ${beside.ticks}`, `${without.missed} of ${without.ticks}`, "", ""],
  [`compressions for ${REQUESTS} requests at once`, busy.get(COMPRESSIONS) / rounds, "", 1, verdict(busy.get(COMPRESSIONS) === rounds)],
  ["the longest wait of a request (s)", (Math.max(...heldMs) / 1000).toFixed(2), "", "", ""],
  ["until the copy is sent, median (s)", (median(tookMs) / 1000).toFixed(2), "", "", ""],
  ["size of the copy (MB)", (busy.get("rookery_page_compressed_bytes") / rounds / 1e6).toFixed(1), "", "", ""],
];
const text = `${table(["", "compressing", "quiet", "limit", "held"], rows)}

Size: ${rounds} files of ${megabytes} MB, and ${matches} matches.
${machine()}`;
console.log(text);
if (write) writePage("benchmarks.md", "pages", text);
process.exit(text.includes("**no**") ? 1 : 0);
