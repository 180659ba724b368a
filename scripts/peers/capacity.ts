// Measures one cost for `scripts/bench capacity`, and prints it as a line of JSON: the processor time of the nodes and of PostgreSQL,
// less what they take when idle.
//
//     node capacity.ts guest|returning|password|match|commit CLUSTER SECONDS
//     node capacity.ts players CLUSTER SECONDS ROOKERY PLAYERS ARGUMENT…       the arguments are those of `rookery load game`
//     node capacity.ts receiver                                                 takes webhooks
//
// CLUSTER is JSON: the nodes' `urls`, `ops` and `pids`, the number of `modules`, and the `database`'s first process.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { Rookery } from "../../node/assets/client.js";

type Operation = (turn: number) => Promise<unknown>;

const PASSWORD = "a password of the benchmark";
const TICK_US = 10_000;
/** How long to wait for trailing work: matches end 4 s after their players have left, and then their records are written. */
const TAIL_MS = 6000;

const [kind, described = "{}", seconds, rookery, players, ...options] = process.argv.slice(2);
const cluster: { urls: string[]; ops: string[]; pids: number[]; modules: number; database: number } = JSON.parse(described);
const urlOf = (turn: number): string => cluster.urls[turn % cluster.urls.length];
const some = <T>(count: number, make: (turn: number) => Promise<T>) => Promise.all(Array.from({ length: count }, (_, turn) => make(turn)));

async function session(turn: number, signIn: (game: Rookery) => Promise<void> = (game) => game.guest("Guest")): Promise<Rookery> {
  const game = new Rookery(urlOf(turn));
  await signIn(game);
  await game.ping();
  return game;
}

async function account(turn: number, call: string, body: object): Promise<{ access_token: string; refresh_token: string }> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${urlOf(turn)}/v1/auth/${call}`, { method: "POST", headers, body: JSON.stringify(body) });
  assert(response.ok, `${call}: ${response.status}`);
  return response.json();
}

/** The operations to measure, by name: how many are started each second, and a function that prepares the operation. */
const OPERATIONS: Record<string, [number, () => Promise<Operation>]> = {
  guest: [80, async () => async (turn) => (await session(turn)).close()],
  returning: [
    80,
    async () => {
      const accounts = await some(240, (turn) => account(turn, "guest", { name: "Guest" }));
      const renewals = accounts.map((tokens) => Promise.resolve(tokens));
      return async (turn) => {
        const at = turn % renewals.length;
        renewals[at] = renewals[at].then(({ refresh_token }) => account(turn, "refresh", { refresh_token }));
        const { access_token } = await renewals[at];
        (await session(turn, (game) => game.token(() => access_token))).close();
      };
    },
  ],
  password: [
    8,
    async () => {
      for (let turn = 0; turn < 16; turn++) await account(turn, "register", { name: `player${turn}`, password: PASSWORD });
      return async (turn) => (await session(turn, (game) => game.login(`player${turn % 16}`, PASSWORD))).close();
    },
  ],
  match: [
    20,
    async () => {
      const games = await some(200, (turn) => session(turn));
      return async (turn) => {
        const four = [0, 1, 2, 3].map((seat) => games[(4 * turn + seat) % games.length]);
        const id = await four[0].create("cards");
        const matches = await Promise.all(four.map((game) => game.join(id)));
        await Promise.all(matches.map((match) => match.leave()));
      };
    },
  ],
  commit: [
    200,
    async () => {
      const games = await some(200, (turn) => session(turn));
      return (turn) => games[turn % games.length].call("bank", "work");
    },
  ],
};

/** The parent of a process, and its processor time with that of its ended children. */
function stat(pid: number | string): { parent: number; us: number } {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").replace(/.*\) /s, "").split(" ").map(Number);
  return { parent: fields[1], us: TICK_US * (fields[11] + fields[12] + fields[13] + fields[14]) };
}

function read() {
  let database = stat(cluster.database).us;
  for (const pid of readdirSync("/proc").filter(Number)) {
    try {
      const { parent, us } = stat(pid);
      if (parent === cluster.database) database += us;
    } catch {
      // The process has ended.
    }
  }
  return { s: performance.now() / 1000, nodes: cluster.pids.reduce((sum, pid) => sum + stat(pid).us, 0), database };
}

async function metric(name: string): Promise<number[]> {
  const texts = await Promise.all(cluster.ops.map(async (url) => (await fetch(`${url}/metrics`)).text()));
  return texts.map((text) => Number(new RegExp(`^rookery_${name} (.*)$`, "m").exec(text)?.[1]));
}

/** Measures the idle CPU use of the nodes and of the database, in microseconds a second. */
async function idle(): Promise<{ nodes: number; database: number }> {
  await sleep(TAIL_MS);
  const before = read();
  await sleep(1000 * Number(seconds));
  const { s, nodes, database } = read();
  return { nodes: (nodes - before.nodes) / (s - before.s), database: (database - before.database) / (s - before.s) };
}

async function operations(rate: number, operation: Operation) {
  // The first ones prepare statements and instances.
  for (let turn = 0; turn < rate / 2; turn++) await operation(turn);
  const [rest, count, before] = [await idle(), rate * Number(seconds), read()];
  await some(count, (turn) => sleep((1000 * turn) / rate).then(() => operation(turn)));
  await sleep(TAIL_MS);
  const after = read();
  const each = (of: "nodes" | "database") => (after[of] - before[of] - rest[of] * (after.s - before.s)) / count;
  return { nodes_us: each("nodes"), database_us: each("database") };
}

async function playing() {
  const [rest, count] = [await idle(), Number(players)];
  const where = [...cluster.ops.flatMap((url) => ["--ops", url]), "--database-pid", `${cluster.database}`];
  const { stdout } = await promisify(execFile)(rookery, ["load", "game", "--json", "--players", players, ...where, ...options]);
  const { nodes, database, bytes_down_per_player } = JSON.parse(stdout).figures;
  const cpu = nodes.reduce((sum: number, node: { cpu: number }) => sum + node.cpu, 0);
  return {
    nodes_us: (1e6 * cpu - rest.nodes) / count,
    database_us: (1e6 * database.cpu - rest.database) / count,
    bytes_down: bytes_down_per_player,
  };
}

if (kind === "receiver") {
  const server = createServer((request, response) => request.resume().on("end", () => response.end())).listen(0, "127.0.0.1");
  await once(server, "listening");
  console.log(`http://127.0.0.1:${(server.address() as AddressInfo).port}/`);
} else {
  while ((await metric("modules_compiled")).some((compiled) => compiled < cluster.modules)) await sleep(500);
  const figures = kind === "players" ? await playing() : await operations(OPERATIONS[kind][0], await OPERATIONS[kind][1]());
  // A cost below the noise of the idle time may come out negative.
  console.log(JSON.stringify(figures, (_, value) => (typeof value === "number" ? Math.max(0, value) : value)));
  process.exit();
}
