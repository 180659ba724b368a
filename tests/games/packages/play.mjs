// Runs a scene of 100 bodies for each physics package, on a cluster and in Node.js, for `scripts/checks/games packages`. All positions
// must be equal.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs, promisify } from "node:util";
import { Cluster } from "../../rig/cluster.mjs";
import { waiter } from "../../rig/waiting.mjs";
import { inNode, PACKAGES, sceneOf, writeProject } from "./libraries.mjs";
import { hashed, newRows } from "./rows.js";

const STEPS = 600;
const eventually = waiter({ withinMs: 90_000, everyMs: 100, skipsErrors: true });

const { values: options } = parseArgs({
  options: { binary: { type: "string", default: "target/release/rookery" }, only: { type: "string" } },
});
const binary = resolve(options.binary);
const client = readFileSync(new URL("../../../node/assets/client.js", import.meta.url), "base64");
const { Rookery } = await import(`data:text/javascript;base64,${client}`);
const dir = mkdtempSync(join(tmpdir(), "rookery-packages-"));

/** @param {string[]} words */
const rookery = async (...words) => (await promisify(execFile)(binary, words, { maxBuffer: 1 << 30 })).stdout;

/** @param {string} name */
async function expected(name) {
  const [scene, bodies] = [await inNode(name), newRows()];
  let hash = 0;
  for (let step = 0; step < STEPS; step++) {
    scene.step(bodies);
    hash = hashed(hash, bodies);
  }
  return JSON.parse(JSON.stringify({ hash, bodies }));
}

/**
 * @param {Cluster} cluster
 * @param {string} name
 */
async function play(cluster, name) {
  const [gateway, first, second] = cluster.nodes;
  const [module, ops] = [name.split("/").at(-1), ["--ops", gateway.opsUrl]];
  const publish = async (version) => {
    const [script, began] = [writeProject(join(dir, module), name, `played("${module}", "${version}", Scene, library)`), Date.now()];
    await rookery("module", "publish", script, ...ops);
    for (const node of cluster.nodes.filter((one) => one.pid)) {
      await eventually(`${node.name} has compiled ${module}`, async () => /^rookery_modules_waiting 0$/m.test(await node.metrics()));
    }
    return `${((Date.now() - began) / 1000).toFixed(0)} s`;
  };
  const took = [await publish("1.0.0")];
  const player = new Rookery(gateway.url);
  await player.guest();
  const match = await player.join(await player.create(module));
  const [path, over] = [`matches/${match.id}`, new Promise((end) => match.on("over", (_why, result) => end(result)))];
  const moveTo = (node) =>
    eventually(`the match runs on ${node.name} with a backup`, async () => {
      const { owner, backup } = await gateway.ask("GET", path);
      if (owner !== node.name) await gateway.ask("POST", `${path}/move`, { to: node.name });
      return owner === node.name && backup;
    });
  const reaches = (steps) => eventually(`step ${steps}`, async () => (await gateway.ask("GET", `${path}/state`)).state.steps >= steps);
  /** Runs the match from step `from` to step `to`, and calls `disturb` ten steps in. */
  const meanwhile = async (from, to, disturb) => {
    await match.send(to);
    await reaches(from + 10);
    await disturb();
    await reaches(to);
  };

  await moveTo(first);
  await meanwhile(0, 120, () => assert.rejects(match.send("fail"), { code: "match.input_failed" }));
  assert.match(await first.metrics(), new RegExp(`traps_total{(?=.*module="${module}")(?=.*kind="trap").*} 1$`, "m"));
  await meanwhile(120, 240, () => moveTo(second));
  await meanwhile(240, 420, () => second.kill());
  // A world that Rapier 0.19 has restored goes another way, in Node.js too.
  const hasSnapshots = sceneOf(name) === "rapier.js" && !name.includes("simd");
  if (hasSnapshots) await rookery("test", join(dir, module));
  if (hasSnapshots) took.push(await publish("2.0.0"));
  await meanwhile(420, STEPS, () => hasSnapshots && rookery("match", "upgrade", match.id, ...ops));
  await match.send("end");
  const result = await over;
  assert.deepEqual(result, await expected(name), `${name} differs from Node.js`);

  const file = join(dir, `${module}.recording`);
  await eventually("the end is written", async () => (await gateway.ask("GET", `records?module=${module}`)).records.length > 0);
  await rookery("match", "export", match.id, "--out", file, ...ops);
  assert((await rookery("match", "replay", file, "--effects")).includes(String(result.hash)), "the replay ends otherwise");
  const through = `an undone call, a move, a killed owner${hasSnapshots ? ", an upgrade" : ""} and a replay`;
  console.log(`${name}: ${STEPS} steps as in Node.js, through ${through}. Published in ${took.join(", and again in ")}`);
  player.close();
  await cluster.start();
}

let cluster;
try {
  cluster = await Cluster.startThree({ binary, dir, settings: { "matches.record": "all" } });
  for (const name of options.only?.split(",") ?? PACKAGES) await play(cluster, name);
  console.log("passed");
} catch (error) {
  console.error(error, `\nThe nodes' logs are in ${dir}`);
  process.exitCode = 1;
}
await cluster?.kill();
if (!process.exitCode) rmSync(dir, { recursive: true });
// Clients that are left would try to reconnect for ever.
process.exit();
