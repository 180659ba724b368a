// What `scripts/checks/games toolchains` runs: each case in `cases` is played on a cluster through an undone call, a killed owner and a
// replay, and must return what it returns in Node.js.

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { Cluster } from "../../rig/cluster.mjs";
import { eventually, publish, Rookery, writeProject } from "./project.mjs";
import { here, run } from "./tools.mjs";

/**
 * One toolchain test case. The default export of each file in `cases` is a list of them.
 * @typedef {object} Case
 * @property {string} name
 * @property {(dir: string) => void} prepare Installs or builds the WebAssembly in the project's directory.
 * @property {string} library A module that exports `begin(check)`, which returns `step(number)`. A step changes the package's memory,
 * calls `check`, from a callback if it has one, and returns JSON.
 * @property {Record<string, string>} [settings] Variables for the nodes.
 */

const STEPS = 24;

const { values: options } = parseArgs({
  options: { binary: { type: "string", default: "target/release/rookery" }, only: { type: "string", default: "" } },
});
const binary = resolve(options.binary);

/**
 * Writes the project, and returns the results that its steps give in Node.js.
 * @param {Case} one
 * @param {string} dir
 */
function project(one, dir) {
  writeProject(one, dir);
  run(dir, process.execPath, join(here, "in-node.mjs"), String(STEPS));
  return JSON.parse(readFileSync(join(dir, "expected.json"), "utf8"));
}

/**
 * Publishes a case's project, plays it on the cluster, and returns the match's result.
 * @param {Cluster} cluster
 * @param {string} name
 * @param {string} dir
 */
async function play(cluster, name, dir) {
  const [gateway, owner] = cluster.nodes;
  const ops = ["--ops", gateway.opsUrl];
  await publish(cluster, "match.js");
  const player = new Rookery(gateway.url);
  await player.guest();
  const match = await player.join(await player.create(name));
  const [path, over] = [`matches/${match.id}`, new Promise((end) => match.on("over", (_why, result) => end(result)))];
  await eventually(`the match runs on ${owner.name} with a backup`, async () => {
    const now = await gateway.ask("GET", path);
    if (now.owner !== owner.name) await gateway.ask("POST", `${path}/move`, { to: owner.name });
    return now.owner === owner.name && now.backup;
  });
  const playThird = async () => {
    for (let step = 0; step < STEPS / 3; step++) await match.send("step");
  };

  await playThird();
  await assert.rejects(match.send("fail"), { code: "match.input_failed" });
  const log = () => readFileSync(join(dir, `${owner.name}.log`), "utf8");
  await eventually("the exception is logged with its line", () => /this step is to be undone[\s\S]{0,60}game\.mjs:15:/.test(log()));
  await playThird();
  await owner.kill();
  await eventually("the match is taken over", async () => ((await gateway.ask("GET", path)).owner ?? owner.name) !== owner.name);
  await playThird();
  await match.send("end");
  const result = await over;
  player.close();

  await eventually("the end is written", async () => (await gateway.ask("GET", `records?module=${name}`)).records.length > 0);
  run(dir, binary, "match", "export", match.id, "--out", "match.recording", ...ops);
  // It fails if the replay differs from the recording.
  run(dir, binary, "match", "replay", "match.recording");
  return result;
}

const files = await Promise.all(readdirSync(join(here, "cases")).map((file) => import(`./cases/${file}`)));
/** @type {Case[]} */
const cases = files.flatMap((file) => file.default).filter(({ name }) => options.only.split(",").some((start) => name.startsWith(start)));
assert(cases.length > 0, `no case begins with ${options.only}`);
let failed = 0;
for (const one of cases) {
  const dir = mkdtempSync(join(tmpdir(), `rookery-${one.name}-`));
  let cluster;
  try {
    const expected = project(one, dir);
    cluster = await Cluster.startThree({ binary, dir, settings: { "matches.record": "all", ...one.settings } });
    assert.deepEqual(await play(cluster, one.name, dir), expected);
    await cluster.kill();
    rmSync(dir, { recursive: true });
    console.log(`ok    ${one.name}`);
  } catch (error) {
    failed += 1;
    console.log(`FAIL  ${one.name}: ${error.stack}\nThe project and the nodes' logs are in ${dir}`);
    await cluster?.kill();
  }
}
console.log(`${cases.length - failed} passed, ${failed} failed`);
// Clients that are left would try to reconnect for ever.
process.exit(failed > 0 ? 1 : 0);
