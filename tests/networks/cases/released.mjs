// Tests that nodes of the last release and of this build find each other, whichever of them does the discovery.

import { fileURLToPath } from "node:url";
import { expect } from "../../rig/waiting.mjs";
import { sh } from "../rig/command.mjs";
import { Match, playThroughKill, publish } from "../rig/match.mjs";
import { formCluster } from "../rig/node.mjs";
import { kubernetes, plain } from "../rig/platforms.mjs";
import * as recipes from "../rig/recipes.mjs";

const ROOT = fileURLToPath(new URL("../../..", import.meta.url));

/**
 * The first node looks for nobody, and the other two are of the other version.
 * @type {(first: "released" | "new", key: "cluster.seeds" | "cluster.dns") => import("../cases.mjs").Case}
 */
const joining = (first, key) => async (site) => {
  const { nodes, names } = await plain(4, 6)(site);
  const [seed, ...newcomers] = nodes;
  names.set("rookery.example.net", [seed.machine.address]);
  for (const node of nodes) node.set({ "cluster.seeds": "[]" });
  for (const node of newcomers) node.set({ [key]: `${key === "cluster.dns" ? "rookery.example.net" : seed.machine.address}:7701` });
  for (const node of first === "released" ? [seed] : newcomers) node.binary = site.options.released;
  await formCluster([seed]);
  await formCluster(nodes);
  // The seed would not find the others again after a kill.
  await playThroughKill([...newcomers, seed]);
};

/**
 * Builds a case in which pods of the last release's manifest are replaced by current ones, one at a time, while a match runs.
 * @type {(...families: (4 | 6)[]) => import("../cases.mjs").Case}
 */
const rollingUpgrade =
  (...families) =>
  async (site) => {
    const { nodes } = await kubernetes(...families)(site);
    const commit = "$(sed -n 's/^released=//p' scripts/tools/released)";
    const manifest = await sh(`cd '${ROOT}' && git -c safe.directory='*' show ${commit}:${recipes.MANIFEST}`);
    const todays = nodes.map(({ recipe }) => recipe);
    for (const [ordinal, node] of nodes.entries()) {
      node.recipe = recipes.kubernetes(ordinal, node.machine.address, manifest).recipe;
      node.binary = site.options.released;
    }
    await formCluster(nodes);
    await publish(nodes[0]);
    const match = await Match.open(nodes[2], nodes);
    for (const [ordinal, node] of [...nodes.entries()].reverse()) {
      await match.seat(nodes.filter((other) => other !== node));
      const exit = await node.end("SIGTERM");
      expect(exit === 0, `${node.name} has stopped with ${exit}`);
      await match.playRound();
      [node.recipe, node.binary] = [todays[ordinal], site.options.binary];
      await formCluster(nodes);
      await Match.open(node, nodes);
    }
  };

/** @type {import("../cases.mjs").Cases} */
export const released = {
  "found-by-seeds": joining("released", "cluster.seeds"),
  "found-by-dns": joining("released", "cluster.dns"),
  "finds-by-seeds": joining("new", "cluster.seeds"),
  "finds-by-dns": joining("new", "cluster.dns"),
  "upgrade-of-pods": rollingUpgrade(4),
  "upgrade-of-pods-with-both-families": rollingUpgrade(4, 6),
};
