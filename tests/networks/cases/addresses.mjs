// Network test cases in which a node's address changes or resolves misleadingly. The cluster must keep running matches.

import { sleep } from "../../rig/waiting.mjs";
import { Match, playThroughKill, publish } from "../rig/match.mjs";
import { expectCluster, formCluster } from "../rig/node.mjs";
import { kubernetes, LAN, plain } from "../rig/platforms.mjs";
import { plainName } from "../rig/recipes.mjs";

/** How long a cluster must stay stable to count as healed. One that has not healed suspects a member again within this time. */
const STEADY_MS = 15_000;

/** @type {(family: 4 | 6) => import("../cases.mjs").Case} */
const podAddressInBrackets = (family) => async (site) => {
  const { nodes } = await kubernetes(family)(site);
  for (const node of nodes) node.set({ "advertise.peer": `[${node.machine.address}]:7701` });
  await formCluster(nodes);
  await playThroughKill(nodes);
};

/**
 * Builds a case in which the first `count` machines get new addresses while their nodes run, and DNS is updated.
 * @type {(count: number) => import("../cases.mjs").Case}
 */
const renumbered = (count) => async (site) => {
  const { nodes, names } = await plain(4)(site);
  names.set(plainName().split(":")[0], () => nodes.map(({ machine }) => machine.address));
  for (const node of nodes) node.set({ "cluster.seeds": "[]", "cluster.dns": plainName() });
  await formCluster(nodes);
  await publish(nodes[0]);
  const earlier = await Match.open(nodes[0], nodes);
  await earlier.seat([]);
  await Promise.all(
    nodes.slice(0, count).map(async ({ machine }, at) => {
      const address = `10.0.0.${101 + at}`;
      await machine.sh(`ip -4 address flush dev eth0; ip address add ${address}/24 dev eth0; ip route add default via ${LAN.gateway}`);
      machine.address = address;
    }),
  );
  // At first the nodes still count each other as ready.
  await sleep(STEADY_MS);
  await formCluster(nodes);
  for (const end = performance.now() + STEADY_MS; performance.now() < end; await sleep(500)) await expectCluster(nodes);
  await earlier.isKeptBy(nodes);
  await earlier.seat(nodes);
  await earlier.playRound();
  await playThroughKill(nodes);
};

/** @type {import("../cases.mjs").Cases} */
export const addresses = {
  /** Each node advertises a host name that DNS resolves correctly, but that its own /etc/hosts maps to 127.0.1.1. */
  async "own-name-on-loopback"(site) {
    const { nodes, names } = await plain(4)(site);
    for (const node of nodes) {
      names.set(`${node.name}.example.net`, [node.machine.address]);
      node.set({ "advertise.peer": `${node.name}.example.net:7701` });
    }
    await formCluster(nodes);
    await playThroughKill(nodes);
  },
  /** Each node resolves its own entry of the seeds to 127.0.1.1. */
  async "own-seed-on-loopback"(site) {
    const { nodes, names } = await plain(4)(site);
    for (const node of nodes) {
      names.set(`${node.name}.example.net`, [node.machine.address]);
      node.set({ "cluster.seeds": nodes.map(({ name }) => `${name}:7701`).join() });
    }
    await formCluster(nodes);
    await playThroughKill(nodes);
  },
  "one-changes": renumbered(1),
  "all-change": renumbered(3),
  "ipv4-in-brackets": podAddressInBrackets(4),
  "ipv6-in-brackets": podAddressInBrackets(6),
};
