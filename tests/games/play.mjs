// What scripts/checks/games runs: publishes the matches of this folder on a cluster, and plays them beside 500 light ones.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { Chess } from "chess.js";
import { Cluster } from "../rig/cluster.mjs";
import { waiter } from "../rig/waiting.mjs";

/** @typedef {import("../rig/node.mjs").Node} Node */

const eventually = waiter({ withinMs: 90_000, everyMs: 100, skipsErrors: true });
const answered = waiter({ withinMs: 30_000, everyMs: 2 });

const LATE_MS_MAX = 10;
/** How many light matches each test player joins. A session may have at most 64 seats. */
const SEATS_A_PLAYER = 50;
/** The simulated seconds of one step, for each physics match. */
const PHYSICS = { planck: 1 / 30, matter: 1 / 60 };

const text = (fallback) => ({ type: "string", default: fallback });
const { values: options } = parseArgs({ options: { binary: text("target/release/rookery"), seconds: text("120"), light: text("500") } });
const [binary, seconds, lightCount] = [resolve(options.binary), Number(options.seconds), Number(options.light)];
assert(seconds > 0 && Number.isInteger(lightCount) && lightCount > 0, "--seconds and --light take a number above 0");

const here = fileURLToPath(new URL(".", import.meta.url));
const client = readFileSync(join(here, "../../node/assets/client.js"), "base64");
const { Rookery } = await import(`data:text/javascript;base64,${client}`);

/** @param {Node} node */
async function guest(node) {
  const player = new Rookery(node.url);
  await player.guest();
  return player;
}

/**
 * @param {Node} node
 * @param {string} id
 */
async function moveTo(node, id) {
  await eventually(`${id} runs on ${node.name}`, async () => {
    if ((await node.ask("GET", `matches/${id}`)).owner === node.name) return true;
    await node.ask("POST", `matches/${id}/move`, { to: node.name });
  });
}

/**
 * A new match on this node, the player's seat in it, and a function that waits for the match's next message.
 * @param {Node} node
 * @param {string} module
 */
async function begin(node, player, module) {
  const id = await player.create(module);
  const match = await player.join(id);
  const heard = [];
  match.on("data", (data) => heard.push(data));
  await moveTo(node, id);
  const next = async () => {
    await answered(`${module} answers`, () => heard.length > 0);
    return heard.shift();
  };
  return { match, next };
}

/**
 * Plays seeded random moves to the end, and compares each list of moves with the library's own in Node.js.
 * @param {Node} node
 */
async function playChess(node) {
  const players = [await guest(node), await guest(node)];
  const { match, next } = await begin(node, players[0], "chess");
  const seats = { w: match, b: await players[1].join(match.id) };
  let over;
  match.on("over", (why, result) => (over = { why, result }));
  const board = new Chess();
  let [seed, slowestMs, asked] = [1, 0, performance.now()];
  while (!board.isGameOver()) {
    const { fen, moves } = await next();
    slowestMs = Math.max(slowestMs, performance.now() - asked);
    assert.deepEqual({ fen, moves }, JSON.parse(JSON.stringify({ fen: board.fen(), moves: board.moves({ verbose: true }) })));
    seed = (seed * 48_271) % 2_147_483_647;
    const { san } = moves.find((move) => move.san.endsWith("#")) ?? moves[seed % moves.length];
    asked = performance.now();
    await seats[board.turn()].send(san);
    board.move(san);
  }
  const result = { fen: board.fen(), isMate: board.isCheckmate() };
  assert.deepEqual(await eventually("the game of chess is over", () => over), { why: "ended", result });
  console.log(
    `chess: ${result.isMate ? "mate" : "a draw"} after ${board.history().length} plies, the slowest in ${slowestMs.toFixed(0)} ms`,
  );
  for (const player of players) player.close();
}

/** @param {Node} node */
async function validate(node) {
  const player = await guest(node);
  const { match, next } = await begin(node, player, "zod");
  const cases = [
    [{ type: "move", x: 1, y: -2.5, cheat: true }, { accepted: { type: "move", x: 1, y: -2.5 } }],
    [{ type: "say", text: "  hello " }, { accepted: { type: "say", text: "hello" } }],
    [{ type: "buy", items: ["sword"] }, { accepted: { type: "buy", items: ["sword"], count: 1 } }],
    [{ type: "move", x: 101, y: "0" }, { refused: ["too_big x", "invalid_type y"] }],
    [{ type: "say", text: " " }, { refused: ["too_small text"] }],
    [{ type: "buy", items: ["wand"], free: true }, { refused: ["invalid_value items 0", "unrecognized_keys"] }],
    [{ type: "fly" }, { refused: ["invalid_union type"] }],
    [null, { refused: ["invalid_type"] }],
  ];
  for (const [input, expected] of cases) {
    await match.send(input);
    assert.deepEqual(await next(), expected);
  }
  console.log(`zod: ${cases.length} inputs accepted or refused as they should be`);
  player.close();
}

/** A match of physics, and a check of every state that it publishes. */
class Simulation {
  faults = [];

  /**
   * @param {Node} node
   * @param {keyof typeof PHYSICS} module
   */
  static async begin(node, module) {
    const simulation = Object.assign(new Simulation(), { module, player: await guest(node) });
    simulation.match = (await begin(node, simulation.player, module)).match;
    simulation.match.state.on("change", (_, world) => world && simulation.see(world));
    simulation.match.on("over", (why, result) => simulation.faults.push(`it is over: ${why} ${JSON.stringify(result)}`));
    return simulation;
  }

  see(world) {
    const { run, steps, simulatedS, places } = world;
    if (this.last && (run !== this.last.run || steps < this.last.steps))
      this.faults.push(`from step ${this.last.steps} to ${steps} of run ${run}`);
    // This time is the library's own, so a world that was built anew would begin at 0. An angle may be told within one turn.
    const behind = steps * PHYSICS[this.module] - simulatedS;
    if (Math.abs(this.module === "planck" ? Math.sin(behind / 2) : behind) > 1e-4) this.faults.push(`${simulatedS} s at step ${steps}`);
    if (places.length !== 100 || !places.flat().every((at) => Math.abs(at ?? Infinity) < 3_100))
      this.faults.push(`a body is lost at step ${steps}`);
    this.last = world;
  }

  async goesOn() {
    const before = await eventually(`${this.module} publishes`, () => this.faults.length > 0 || this.last);
    await eventually(`${this.module} goes on`, () => this.faults.length > 0 || this.last.steps > before.steps + 10);
    assert.deepEqual(this.faults.slice(0, 3), [], this.module);
    assert.notDeepEqual(this.last.places, before.places, `the bodies of ${this.module} stand still`);
  }
}

/**
 * How many ticks of the light matches have begun within each number of milliseconds, by the node's metrics.
 * @param {Node} node
 */
async function lateness(node) {
  const buckets = (await node.metrics()).matchAll(/^rookery_match_tick_late_seconds_bucket\{module="light",le="(.*)"\} (\d+)/gm);
  return [...buckets].map(([, bound, count]) => ({ ms: bound === "+Inf" ? Infinity : bound * 1000, count: Number(count) }));
}

/**
 * Runs the simulations and the light matches on one node for a third of the test's time, or until `meanwhile` is done. Returns the p99 of
 * tick lateness.
 * @param {string} title
 * @param {Node} node
 * @param {Simulation[]} simulations
 * @param {() => Promise<unknown>} [meanwhile]
 */
async function stage(title, node, simulations, meanwhile) {
  for (const { match } of simulations) await moveTo(node, match.id);
  const crowd = await Promise.all(
    Array.from({ length: Math.ceil(lightCount / SEATS_A_PLAYER) }, async (_, index) => {
      const [player, matches] = [await guest(node), []];
      while (matches.length < Math.min(SEATS_A_PLAYER, lightCount - index * SEATS_A_PLAYER)) {
        matches.push((await begin(node, player, "light")).match);
      }
      return { player, matches };
    }),
  );
  for (const simulation of simulations) await simulation.goesOn();
  const [before, steps, began] = [await lateness(node), simulations.map(({ last }) => last.steps), performance.now()];
  await Promise.all([sleep((seconds * 1000) / 3), meanwhile?.()]);
  const ticks = (await lateness(node)).map(({ ms, count }, index) => ({ ms, count: count - (before[index]?.count ?? 0) }));
  const tookS = (performance.now() - began) / 1000;
  const rates = simulations.map(({ module, last }, index) => `${module} ${((last.steps - steps[index]) / tookS).toFixed(1)}`);
  const all = ticks.at(-1).count;
  const p99 = ticks.find(({ count }) => count >= all * 0.99).ms;
  console.log(`${title}: ${tookS.toFixed(0)} s on ${node.name}; steps a second: ${rates.join(", ")}`);
  console.log(`  ${lightCount} light matches: ${all} ticks, p99 of lateness at most ${p99} ms`);
  assert(all > lightCount * tookS * 5, "the light matches have ticked less than half as often as they should");
  for (const simulation of simulations) await simulation.goesOn();
  for (const { player, matches } of crowd) {
    await Promise.all(matches.map((match) => match.leave()));
    player.close();
  }
  return p99;
}

/** @param {Cluster} cluster */
async function play(cluster) {
  const [first, second, third] = cluster.nodes;
  for (const game of ["chess", "zod", "planck", "matter", "light"]) {
    const published = spawnSync(binary, ["module", "publish", `${game}.ts`, "--ops", first.opsUrl], {
      cwd: here,
      stdio: "inherit",
    });
    assert.equal(published.status, 0, `${game} is not published`);
  }
  const simulations = [await Simulation.begin(first, "planck"), await Simulation.begin(first, "matter")];
  const late = [await stage("at first", first, simulations, () => Promise.all([playChess(first), validate(first)]))];

  await first.kill();
  for (const simulation of simulations) await simulation.goesOn();
  await cluster.start();
  late.push(await stage("after kill -9 of the owner", second, simulations));

  await cluster.drain();
  await cluster.start();
  for (const simulation of simulations) await simulation.goesOn();
  late.push(await stage("after a restart of all nodes", third, simulations));

  for (const { module, last } of simulations) console.log(`${module}: one run of ${last.steps} steps, never set back`);
  assert(Math.max(...late) <= LATE_MS_MAX, `the p99 of lateness is above ${LATE_MS_MAX} ms`);
}

const dir = mkdtempSync(join(tmpdir(), "rookery-games-"));
let cluster;
try {
  cluster = await Cluster.startThree({ binary, dir });
  await play(cluster);
  console.log("passed");
} catch (error) {
  console.error(error, `\nThe nodes' logs are in ${dir}`);
  process.exitCode = 1;
}
await cluster?.kill();
if (!process.exitCode) rmSync(dir, { recursive: true });
// Clients that are left would try to reconnect for ever.
process.exit();
