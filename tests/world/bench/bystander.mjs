// The 99th percentile of players beside the database, with busy far nodes and without any.

import { sleep } from "../../rig/waiting.mjs";
import { say } from "../rig/site.mjs";
import { credit, quantile } from "./requests.mjs";

const PLAYERS_PER_NODE = 3;
const REST_MS = 100;
const WARM_UP_MS = 3000;
const CALLS = {
  "a purchase from the player's own gold": (game) => game.call("cards", "pack", "pack"),
  "a commit to a counter that all players change": (game) => game.call("race-replicated", "donate"),
};

function buyers(studio, nodes) {
  const buyer = async (node) => {
    const game = await studio.guest(node);
    await credit(studio.nodes[0], game.player, 1e9);
    return game;
  };
  return Promise.all(nodes.flatMap((node) => Array(PLAYERS_PER_NODE).fill(node)).map(buyer));
}

/** Returns the waits after the warm-up. A call that fails has waited for ever. */
async function keepCalling(games, call, seconds) {
  const [waits, from] = [[], performance.now() + WARM_UP_MS];
  const play = async (game) => {
    while (performance.now() < from + 1000 * seconds) {
      const began = performance.now();
      const ended = await call(game).then(
        () => performance.now(),
        () => Number.POSITIVE_INFINITY,
      );
      if (ended > from) waits.push(ended - began);
      await sleep(2 * REST_MS * Math.random());
    }
  };
  await Promise.all(games.map(play));
  return waits;
}

/** The far nodes start and drain in each round. */
export async function measureBystanders({ studio, near, far, startFar }, { rounds, seconds }) {
  const players = await buyers(studio, near);
  const samples = Object.entries(CALLS).map(([name, call]) => ({ name, call, without: [], beside: [], farCalls: 0 }));
  for (let round = 1; round <= rounds; round++) {
    say(`round ${round} of ${rounds}`);
    for (const { call, without } of samples) without.push(await keepCalling(players, call, seconds));
    await startFar();
    const others = await buyers(studio, far);
    for (const sample of samples) {
      const [own, theirs] = await Promise.all([players, others].map((games) => keepCalling(games, sample.call, seconds)));
      sample.beside.push(own);
      sample.farCalls += theirs.filter(Number.isFinite).length;
    }
    for (const game of others) game.close();
    await Promise.all(far.map((node) => node.drain()));
  }
  const p99 = (turns) => quantile(turns.flat(), 0.99);
  return samples.map(({ name, without, beside, farCalls }) => ({
    name,
    without: p99(without),
    beside: p99(beside),
    calls: beside.flat().length,
    farCalls,
  }));
}
