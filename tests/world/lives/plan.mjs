// Generates from a seed the plan of faults for each simulated player. It is pure.

/**
 * @typedef {import("../../launch/random.mjs").Random} Random
 * @typedef {{ stage: string, fault: string }} Cell
 * @typedef {{ number: number, page?: Cell, node?: Cell, way: "queue" | "quick", closes: boolean, asks: boolean, learnNodes: boolean }} Plan
 */

export const STAGES = ["sign-in", "queue", "start", "gate", "play", "end"];
const OF_PAGES = ["reload", "late reload", "twice", "abort", "offline", "long offline"];
const OF_NODES = ["upgrade", "drain", "kill"];
export const FAULTS = [...OF_PAGES, ...OF_NODES];
export const CELLS = STAGES.length * FAULTS.length;
export const GRACE_MS = 3000;

/** @type {(fault: string) => Cell[]} */
const cellsOf = (fault) => STAGES.map((stage) => ({ stage, fault }));

/** @type {(random: Random, count: number, atOnce: number) => { fault: string, plans: Plan[] }[]} */
export function planWaves(random, count, atOnce) {
  const length = Math.max(OF_NODES.length, Math.ceil(count / atOnce));
  const ofPages = random.shuffled(OF_PAGES.flatMap(cellsOf));
  let [number, dealt] = [0, 0];
  return Array.from({ length }, (_, wave) => {
    const fault = OF_NODES[wave % OF_NODES.length];
    const plans = Array.from({ length: Math.ceil((count - number) / (length - wave)) }, (_, at) => {
      const node = at % 3 === 0 ? cellsOf(fault)[(at / 3) % STAGES.length] : undefined;
      const page = node ? secondFault(random, node) : ofPages[dealt++ % ofPages.length];
      const way = [page?.stage, node?.stage].includes("queue") ? "queue" : random.pick(["queue", "quick"]);
      return { number: ++number, page, node, way, closes: random.chance(0.5), asks: random.chance(0.5), learnNodes: random.chance(0.5) };
    });
    return { fault, plans };
  });
}

/**
 * Draws an optional page fault to add to a node fault. It comes at the same stage or later, since all players of the wave wait for the
 * node fault.
 * @type {(random: Random, node: Cell) => Cell | undefined}
 */
function secondFault(random, node) {
  const stage = random.pick([undefined, node.stage, random.pick(STAGES.slice(STAGES.indexOf(node.stage)))]);
  return stage && { stage, fault: random.pick(OF_PAGES) };
}
