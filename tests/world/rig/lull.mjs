// Simulates an operator who puts every match back to sleep as soon as it wakes, so that joins, mail and faults race with falling asleep.

import { sleep } from "../../rig/waiting.mjs";

const ASK_MS = 5000;
const PAUSE_MS = /** @type {const} */ ([20, 120]);

/**
 * Keeps putting matches to sleep until `isOver`. Returns how many of these requests have succeeded.
 * @param {import("../../rig/cluster.mjs").Cluster} cluster
 * @param {import("../../launch/random.mjs").Random} random
 * @param {() => boolean} isOver
 */
export async function lull(cluster, random, isOver) {
  /** @type {Map<string, Promise<unknown>>} */
  const asking = new Map();
  let sleeps = 0;
  while (!isOver()) {
    await sleep(random.between(...PAUSE_MS));
    const node = cluster.any(random);
    const { matches } = await node.ask("GET", "matches?sleeping=none", undefined, ASK_MS).catch(() => ({ matches: [] }));
    for (const { match } of matches) {
      if (asking.has(match)) continue;
      const asked = node.ask("POST", `matches/${match}/sleep`, {}, ASK_MS).then(() => sleeps++, Boolean);
      asking.set(
        match,
        asked.finally(() => asking.delete(match)),
      );
    }
  }
  await Promise.all(asking.values());
  return sleeps;
}
