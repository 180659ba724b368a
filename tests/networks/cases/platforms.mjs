// Tests that on each deployment platform the guide's settings give a cluster whose matches survive a killed node, and in which `rookery
// doctor` finds nothing.

import { expect } from "../../rig/waiting.mjs";
import { playThroughKill } from "../rig/match.mjs";
import { formCluster } from "../rig/node.mjs";
import { behindNat, compose, fly, kubernetes, plain, swarm } from "../rig/platforms.mjs";
import { plainName } from "../rig/recipes.mjs";

/** @typedef {import("../rig/platforms.mjs").Platform} Platform */

/** @type {Record<string, Platform>} */
const PLATFORMS = {
  plain: plain(4),
  async "plain-by-dns-with-both-families"(site) {
    const { nodes, names } = await plain(4, 6)(site);
    const addresses = [1, 2, 3].flatMap((number) => [`10.0.0.${number}`, `fd00::${number}`]);
    names.set(plainName().split(":")[0], addresses);
    for (const node of nodes) node.set({ "cluster.seeds": "[]", "cluster.dns": plainName() });
    return { nodes, names };
  },
  nat: behindNat({ peerPort: 7701, hairpin: true }),
  async "nat-with-another-port"(site) {
    const { nodes, names } = await behindNat({ peerPort: 17701, hairpin: false })(site);
    const outside = nodes.map(({ machine }) => `${machine.address}:17701`);
    for (const [at, node] of nodes.entries()) node.set({ "cluster.seeds": outside.join(), "advertise.peer": outside[at] });
    return { nodes, names };
  },
  compose,
  swarm,
  fly,
  "kubernetes-ipv4": kubernetes(4),
  "kubernetes-ipv6": kubernetes(6),
  "kubernetes-both": kubernetes(6, 4),
};

/**
 * @param {import("../rig/node.mjs").Node} node
 * @param {string} when
 */
async function expectNoFinding(node, when) {
  const { code, stdout, stderr } = await node.doctor();
  expect(code === 0, `doctor on ${node.name} ends with ${code} ${when}:\n${stdout}${stderr}`);
}

/** @type {(check: (nodes: import("../rig/node.mjs").Node[]) => Promise<void>) => import("../cases.mjs").Cases} */
const onEach = (check) =>
  Object.fromEntries(Object.entries(PLATFORMS).map(([name, build]) => [name, async (site) => check((await build(site)).nodes)]));

export const platforms = onEach(async (nodes) => {
  await formCluster(nodes);
  await playThroughKill(nodes);
});

export const doctor = onEach(async (nodes) => {
  const [first, second, newcomer] = nodes;
  await formCluster([first, second]);
  await expectNoFinding(newcomer, "before its first start");
  await formCluster(nodes);
  await expectNoFinding(first, "beside the running node");
});
