// Runs the benchmark `scripts/bench audience`. The arguments are the sizes of the audience, the smallest first.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../../../tests/rig/cluster.mjs";
import type { Node } from "../../../tests/rig/node.mjs";
import { type Child, startChild } from "./child.ts";
import { type Bots, compare, measure, pidOf } from "./meter.ts";
import { COUNTDOWN_MS, eventually, type Figures, games, keep, measuredMs, publish, say, setup, warmupMs, words } from "./run.ts";

/** How long a node keeps a match's stream after its last watcher has left. */
const LINGER_MS = 10_000;

const sizes = words.map(Number);
const most = Math.max(...sizes);
const addressesOf = (nodes: Node[]): string[] => nodes.map(({ client }) => client);
const bots: Bots = startChild("./bots.ts", "normal");
const watchers: Child<typeof import("./watchers.ts")> = startChild("./watchers.ts", "idle");

/** The match's owner, its backup, and the node that is only a gateway. */
function byRole(): Promise<Node[]> {
  return eventually("the match has a backup", async () => {
    const { owner, backup } = await cluster.nodes[0].ask("GET", `matches/${match}`);
    const rank = ({ name }: Node): number => [backup, owner].indexOf(name);
    return backup && cluster.nodes.toSorted((one: Node, other: Node) => rank(other) - rank(one));
  });
}

async function watch(column: string, size: number, gateways: Node[] = cluster.nodes): Promise<void> {
  await watchers("resize", size, addressesOf(gateways));
  say(`${size} watchers on ${gateways.length} nodes`);
  const nodes = await byRole();
  await sleep(warmupMs);
  const [served, received] = await Promise.all([measure(nodes, bots, "audience"), watchers("measure", measuredMs)]);
  windows[column] = { ...served, ...received };
  keep(column, "audience", windows[column]);
}

async function kill(role: "owner" | "gateway"): Promise<void> {
  await cluster.start();
  await watchers("resize", most, addressesOf(cluster.nodes));
  const node = (await byRole())[role === "owner" ? 0 : 2];
  await sleep(warmupMs / 4);
  say(`killing the ${role}`);
  const figures = await watchers("outlive", Number(pidOf(node)), node.client);
  await node.kill();
  // The watchers have killed it.
  node.crashes.pop();
  keep(role, "kill", figures);
  assert.equal(figures.watching, most, "not all watchers watch on");
}

// The players stay spread over the nodes, so that a busy gateway delays them as a busy owner does.
const cluster = await Cluster.startThree({ ...setup, settings: { ...setup.settings, "cluster.direct": "false" } });
// Each has compiled the module when it answers.
for (const node of cluster.nodes) publish(node, "realtime");
say(`signing in ${most} guests`);
await watchers("signIn", most, addressesOf(cluster.nodes));
const match = await bots("play", games, "realtime", addressesOf(cluster.nodes));
await watchers("choose", match);
await sleep(COUNTDOWN_MS);

const windows: Record<string, Figures> = {};
await watch("none", 0);
for (const size of sizes) await watch(String(size), size);
await watch("elsewhere", most, (await byRole()).slice(1));
await watchers("resize", 0, []);
await sleep(LINGER_MS);
await watch("again", 0);
compare("audience", windows);
const growth = (figure: string): number => windows[most][figure] / windows[sizes[0]][figure];
keep("rookery", "growth", {
  clips: growth("clips_per_s") / growth("watchers"),
  cpu: growth("thread_percent") / growth("watchers"),
  peer_messages: growth("peer_messages_per_s"),
  input_p99: windows[most].input_p99_ratio,
});
await kill("owner");
await kill("gateway");
process.exit();
