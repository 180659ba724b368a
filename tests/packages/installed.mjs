// Installs the packages of npm on this system, whichever it is, and plays a match whose node is killed. It needs only Node.js.
// Usage: node installed.mjs DIR_OF_PACKAGES

import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { eventually, expect } from "../rig/waiting.mjs";
import { plant, tryEscapes } from "./escapes.mjs";
import { serveRegistry } from "./registry.mjs";

/** The timeout of commands. It is long because the first one compiles the script engine. */
const SLOW_MS = 180000;

const packages = path.resolve(process.argv[2]);
const work = mkdtempSync(path.join(tmpdir(), "rookery-installed-"));
const home = path.join(work, "My Game ü");
const game = path.join(home, "racers");
mkdirSync(home);
// On Windows the names of variables have any case, and the first of two spellings wins.
const inherited = Object.entries(process.env).filter(([name]) => !/^npm_config_/i.test(name));
const env = {
  ...Object.fromEntries(inherited),
  npm_config_registry: await serveRegistry(path.join(packages, "npm")),
  npm_config_cache: path.join(work, "npm"),
  npm_config_noproxy: "127.0.0.1",
  npm_config_yes: "true",
};
const jobs = [];

function watch(child) {
  const job = { child, output: "", ended: new Promise((resolve) => child.on("exit", resolve)) };
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (job.output += text));
  job.says = (pattern, from = 0) =>
    eventually(
      () => `${pattern} in: ${job.output}`,
      () => pattern.exec(job.output.slice(from)),
      SLOW_MS,
    );
  jobs.push(job);
  return job;
}

async function shell(cwd, line) {
  const job = watch(spawn(line, { cwd, env, shell: true, stdio: ["ignore", "pipe", "pipe"] }));
  expect((await job.ended) === 0, `${line}: ${job.output}`);
  console.log(`ok    ${line}`);
}

const rookery = (...words) => watch(spawn(process.execPath, ["node_modules/rookery/rookery.mjs", ...words], { cwd: game, env }));

function checkSums() {
  for (const [, sum, file] of readFileSync(path.join(packages, "SHA256SUMS"), "utf8").matchAll(/^(\w+) {2}(.+)$/gm)) {
    const bytes = readFileSync(path.join(packages, file));
    expect(createHash("sha256").update(bytes).digest("hex") === sum, `${file} has another checksum`);
  }
}

async function playThroughAKill(view, ops) {
  const get = (url) => fetch(url).then((response) => response.json());
  const { nodes } = await get(`${view}/state`);
  const player = rookery("call", "--url", nodes[0].url, "--within", "60s");
  const type = (step) => player.child.stdin.write(`${step}\n`);
  const drive = async () => {
    const from = player.output.length;
    for (let step = 0; step < 5; step++) type('match.send id=null match=$match data={"type":"drive","turn":1,"gas":true}');
    await player.says(/"key":"racers\/1"/, from);
  };
  type("match.quick module=racers");
  await player.says(/"countdown":0/);
  await drive();
  const { match, owner } = await eventually("a backup", async () => (await get(`${ops}/v1/matches`)).matches.find((one) => one.backup));
  const index = nodes.findIndex(({ name }) => name === owner);
  expect((await fetch(`${view}/nodes/${index}/kill`, { method: "POST" })).ok, `${owner} was not killed`);
  const isElsewhere = async () => (await get(`${view}/state`)).nodes.some((node) => node.name !== owner && node.owns === 1);
  await eventually("another node has the match", isElsewhere, SLOW_MS);
  await drive();
  const seen = new Set(player.output.match(/"match":"\w+"/g));
  expect(seen.size === 1 && seen.has(`"match":"${match}"`), player.output);
  console.log(`ok    the match goes on after ${owner} is killed`);
}

try {
  checkSums();
  await shell(home, "npm create rookery racers");
  await shell(game, "npm test");
  await shell(game, "npm run build");

  const [client, dist] = ["client", "dist"].map((folder) => path.join(game, folder));
  for (const folder of [client, dist]) plant(folder);
  const anyPorts = ["client", "peer", "ops"].map((listener) => `--listen-${listener}=127.0.0.1:0`);
  const [, port] = await rookery("node", "--page-dir", dist, ...anyPorts).says(/ready .*client=\S+:(\d+)/);
  console.log(`ok    a node refuses ${await tryEscapes(port, dist)} paths that try to leave the page`);
  const [, ops, view] = await rookery("dev", "--nodes", "3", "--port", "0").says(/ops=(\S+)\nopen (\S+)/);
  console.log(`ok    rookery dev refuses ${await tryEscapes(new URL(view).port, client)} too`);
  await playThroughAKill(view, `http://${ops}`);
} catch (error) {
  console.log(`FAIL  ${error.stack}`);
  process.exitCode = 1;
}
// On Windows this ends the launcher at once, and with it what it has started.
for (const { child } of jobs) child.kill("SIGINT");
await Promise.all(jobs.map(({ ended }) => ended));
// The nodes end a moment after their parent, and Windows removes no folder in which a process runs.
await rm(work, { recursive: true, force: true, maxRetries: 10, retryDelay: 200 });
process.exit();
