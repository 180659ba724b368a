// Simulates one player's visit, and times each kind of request.

import { randomUUID } from "node:crypto";
import { inTime } from "../../rig/waiting.mjs";

const ANSWER_MS = 30_000;

export const KINDS = {
  signIn: "sign-in of a new guest",
  pack: "purchase: one commit",
  wear: "purchase: two reads and a commit",
  quick: "quick match that creates one",
  end: "end with a prize",
};

export const median = (numbers) => numbers.toSorted((a, b) => a - b)[Math.ceil(numbers.length / 2) - 1] ?? Number.NaN;

function credit(node, owner, amount) {
  return node.ask("POST", "commits/cards", { key: randomUUID(), ops: [{ op: "add", owner, name: "gold", amount }] });
}

/**
 * Wins the match, and resolves once the prize is known to be committed: from the match's end, from a later `settled` event, or on 0.3.0
 * from the commit's notification.
 */
function win(game, match) {
  return new Promise((resolve, reject) => {
    let commits;
    game.on("push", (push) => {
      if (push.type === "match.ended") commits = push.commits;
      else if (commits && push.type.startsWith("notification")) resolve();
    });
    game.on("settled", (settled) => settled.commits === "written" && resolve());
    match.on("over", (why) => {
      if (why !== "ended" || commits === "refused") reject(new Error(`the match is ${why}, and its commits are ${commits}`));
      else if (!commits) resolve();
    });
    // The end may overtake the acknowledgement.
    match.send({ wins: true }).catch(() => {});
  });
}

/**
 * Makes one request of each of `KINDS`, and returns their durations in milliseconds. `before` runs before each request and is not timed. A
 * thrown error carries the `waits` measured so far.
 */
export async function visit(studio, node, before = () => {}) {
  const waits = {};
  const timed = async (kind, work) => {
    await before();
    const began = performance.now();
    const answer = await inTime(ANSWER_MS, work()).catch((cause) => {
      throw Object.assign(new Error(`${KINDS[kind]} on ${node.name}: ${cause.message}`, { cause }), { waits });
    });
    waits[kind] = performance.now() - began;
    return answer;
  };
  const game = await timed("signIn", () => studio.guest(node));
  try {
    await credit(
      studio.nodes.find(({ isListed }) => isListed),
      game.player,
      1000,
    );
    await timed("pack", () => game.call("cards", "pack", "pack"));
    await timed("wear", () => game.call("cards", "wear", "blue"));
    const match = await timed("quick", () => game.quick("race-replicated", null, { label: { visit: game.player } }));
    await timed("end", () => win(game, match));
    return waits;
  } finally {
    game.close();
  }
}
