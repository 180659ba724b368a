// Runs the Godot client against real nodes: the tests in clients/godot/live, and whole instances of a game.
//
// Usage: GODOT=path/to/godot [FILTER=words] node tests/godot/client.mjs BINARY

import assert from "node:assert/strict";
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { pipeline } from "node:stream";
import { connect, createServer } from "node:tls";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { reservePort } from "../clients/rig/ports.mjs";
import { silence } from "../clients/rig/silence.mjs";
import { freePort, split } from "../rig/addresses.mjs";
import { Cluster } from "../rig/cluster.mjs";
import { Node } from "../rig/node.mjs";
import { waiter } from "../rig/waiting.mjs";

const here = fileURLToPath(new URL(".", import.meta.url));
const [binary, filter] = [resolve(process.argv[2]), process.env.FILTER];
const dir = mkdtempSync(join(tmpdir(), "rookery-godot-"));
const [engine, project] = [process.env.GODOT ?? "godot", join(dir, "project")];
const COMPLAINT = /^(SCRIPT ERROR|ERROR|WARNING)|Leaked instance|still in use/;
const RUN_MS = 120_000;
const PLAYER = /^[0-9a-z]{26}$/;
const children = new Set();
const nodes = [];
let [passed, failed] = [0, 0];
const eventually = waiter({ withinMs: 90_000, everyMs: 100, skipsErrors: true });

/** Starts a script of clients/godot/live. `lines` collects its output, and `hear` gets each line. */
function godot(script, words, { env = {}, hear = () => {}, through = [] } = {}) {
  const options = ["--headless", "--verbose", "--path", project, "-s", `live/${script}.gd`, "--", ...words];
  const [program, ...rest] = [...through, engine, ...options];
  const child = spawn(program, rest, {
    env: { ...process.env, XDG_DATA_HOME: join(dir, "data"), ...env },
    timeout: RUN_MS,
  });
  children.add(child);
  const lines = [];
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on("line", (line) => lines.push(line) && hear(line));
  }
  return { child, lines, ended: once(child, "close") };
}

/** Starts an instance of a game, and returns it once it has signed in and printed its player. */
async function instance(...words) {
  const run = godot("instance", words);
  const said = await eventually("the instance has signed in", () => run.lines.find((line) => line.startsWith("=")));
  if (!words.includes("--stay")) await run.ended;
  return { ...run, said: said.slice(1) };
}

async function test(name, work) {
  if (filter && !name.includes(filter)) return;
  try {
    await work();
    passed += 1;
    console.log(`ok   ${name}`);
  } catch (error) {
    failed += 1;
    console.log(`FAIL ${name}\n${error.message}`);
  }
}

/** Carries out a command that a Godot test printed as a line beginning with `@`, such as a ban. */
async function obey(cluster, [verb, subject, match]) {
  if (verb === "ban")
    return fetch(`http://${cluster.nodes[0].ops}/v1/players/${subject}/ban`, { method: "PUT", body: '{"reason":"a test"}' });
  const gateway = cluster.nodes.find(({ name }) => name === subject);
  await gateway.handOver(
    match,
    cluster.nodes.findLast((node) => node !== gateway),
  );
  await gateway.kill();
}

async function runLiveTests(cluster, down) {
  const urls = cluster.nodes.map(({ url }) => url).join(",");
  const env = { ROOKERY_TEST_URLS: urls, ROOKERY_TEST_OPS: cluster.nodes[0].opsUrl, ROOKERY_TEST_DOWN: down };
  let isComplaint = false;
  const hear = (line) => {
    if (line.startsWith("@")) obey(cluster, line.slice(1).split(" ")).catch(console.error);
    isComplaint = COMPLAINT.test(line) || (isComplaint && line.startsWith(" "));
    if (isComplaint || /^(ok {2}|FAIL| {5}|expected)/.test(line)) console.log(line);
  };
  const { lines, ended } = godot("run", filter ? [filter] : [], { env, hear });
  await ended;
  const [, good = 0, bad = 1] = lines.join("\n").match(/^(\d+) passed, (\d+) failed$/m) ?? [];
  passed += Number(good);
  failed += Number(bad) + Number(lines.some((line) => COMPLAINT.test(line)));
}

function startSecureNode() {
  const subject = ["-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"];
  const request = ["req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2", ...subject];
  execFileSync("openssl", [...request, "-keyout", "key.pem", "-out", "cert.pem"], { cwd: dir, stdio: "pipe" });
  const settings = { "tls.cert": join(dir, "cert.pem"), "tls.key": join(dir, "key.pem") };
  return new Node("secure", { binary, dir, settings }).start();
}

/**
 * Signs in through a TLS proxy on the last of a host name's three addresses; the first two never answer. Returns the TLS server name and
 * `Host` header of each connection.
 */
async function namesBehindSilence(secure) {
  const [cert, key, hosts] = [readFileSync(join(dir, "cert.pem")), readFileSync(join(dir, "key.pem")), join(dir, "hosts")];
  const [asked, port] = [[], await reservePort()];
  const proxy = createServer({ cert, key }, (socket) => {
    const node = connect({ host: "127.0.0.1", port: split(secure.client).port, servername: "localhost", ca: cert });
    socket.once("data", (head) => asked.push(`${socket.servername} ${/^host: (.*):\d+/im.exec(head)?.[1]}`));
    pipeline(socket, node, socket, () => {});
  });
  await once(proxy.listen(port, "127.0.0.4"), "listening");
  const endings = [await silence("127.0.0.1", port), await silence("127.0.0.2", port)];
  writeFileSync(hosts, [1, 2, 4].map((last) => `127.0.0.${last} localhost\n`).join(""));
  const through = ["unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', hosts];
  const words = [`--rookery-url=https://localhost:${port}`, `--rookery-ca=${join(dir, "cert.pem")}`, "--rookery-profile=far"];
  const { lines, ended } = godot("instance", words, { env: { RESOLV_MULTI: "on" }, through });
  await ended;
  proxy.close();
  await Promise.all(endings.map((end) => end()));
  assert.match(lines.find((line) => line.startsWith("="))?.slice(1) ?? lines.join("\n"), PLAYER);
  return asked;
}

async function testInstances() {
  const secure = await startSecureNode();
  nodes.push(secure);
  const server = [`--rookery-url=https://localhost:${split(secure.client).port}`, `--rookery-ca=${join(dir, "cert.pem")}`];

  await test("TLS needs a trusted certificate", async () => {
    assert.match((await instance(server[0], "--rookery-profile=wary")).said, /^network: .*certificate/);
  });

  await test("behind two silent addresses, TLS and the header Host still have the server's name", async () => {
    assert.deepEqual(await namesBehindSilence(secure), ["localhost localhost", "localhost localhost"]);
  });

  await test("a failure that is ignored or taken for a success prints an error", async () => {
    const { lines } = await instance(...server, "--rookery-profile=careless", "--careless");
    const errors = lines.filter((line) => COMPLAINT.test(line));
    assert.match(errors.join("\n"), /^.*join has failed, and nobody checked.*\n.*value of a failure was read.*module\.not_found\)$/);
  });

  await test("each instance is another player, and the same after a restart", async () => {
    const first = await instance(...server, "--stay");
    const second = await instance(...server);
    assert.equal((await instance(...server)).said, second.said);
    first.child.kill("SIGKILL");
    await first.ended;
    assert.equal((await instance(...server)).said, first.said);
    const players = [first, second, await instance(...server, "--rookery-profile=third")].map(({ said }) => said);
    for (const player of players) assert.match(player, PLAYER);
    assert.equal(new Set(players).size, 3);
  });
}

async function testOnCluster() {
  // Tickets that are left behind in `crowds` never make a match.
  const queues = { "queues.pairs.module": "tally", "queues.crowds.module": "tally" };
  const sizes = { "queues.crowds.min_players": "4", "queues.crowds.max_players": "4" };
  const cluster = await Cluster.startThree({ binary, dir, settings: { ...queues, ...sizes } });
  nodes.push(...cluster.nodes);
  copyFileSync(join(here, "client-module.ts"), join(dir, "tally.ts"));
  await promisify(execFile)(binary, ["module", "publish", "tally.ts", "--no-compile", "--ops", cluster.nodes[0].ops], { cwd: dir });

  await test("a game that quits in the middle of calls leaks nothing", async () => {
    const { said, lines, child } = await instance(`--rookery-url=${cluster.nodes[0].client}`, "--rookery-profile=busy", "--busy");
    assert.match(said, PLAYER);
    assert.deepEqual([child.exitCode, lines.filter((line) => COMPLAINT.test(line)).slice(0, 5)], [0, []]);
  });

  await runLiveTests(cluster, `http://127.0.0.1:${await freePort()}`);
}

try {
  // The engine knows the add-on's classes only after an import.
  cpSync(join(here, "../../clients/godot"), project, { recursive: true });
  execFileSync(engine, ["--headless", "--path", project, "--import"], { stdio: "pipe", timeout: RUN_MS });
  await Promise.all([testInstances(), testOnCluster()]);
} finally {
  for (const child of children) child.kill("SIGKILL");
  await Promise.all(nodes.map((node) => node.kill()));
  rmSync(dir, { recursive: true });
}
console.log(`${passed} passed, ${failed} failed`);
process.exitCode = failed || !passed ? 1 : 0;
