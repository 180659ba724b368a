// Injects the faults of `scripts/chaos realm`. Faults of nodes and of the database come one at a time, in a seeded order. Meanwhile an
// operator moves, upgrades and ends zones, and makes `leave` trap.

import { sleep, until, within } from "../../rig/waiting.mjs";
import { lull } from "../rig/lull.mjs";
import { VERSIONS } from "./game.mjs";

/** @import { Random } from "../../launch/random.mjs" */
/** @import { Node } from "../../rig/node.mjs" */
/** @import { Zone } from "./watch.mjs" */

const REST_MS = /** @type {const} */ ([1500, 2500]);
/** The range of durations for which nodes are frozen or the database is unreachable. For comparison, a node's short lease lasts 5 s. */
const AWAY_MS = /** @type {const} */ ([1000, 7000]);
const DOWN_MS = /** @type {const} */ ([0, 2500]);
const OPERATOR_MS = /** @type {const} */ ([1000, 4000]);
const TRAPS_MS = 1500;
const ASK_MS = 5000;
/** How long the next fault waits at most for the zones to run again. */
const RECOVERY_MS = 15_000;
/** The fault that every seed includes, because it is the only one that makes a three-node cluster lose recent state. */
const WORST = "kill all";
/**
 * The most faults that are added to the requested number. The bots' progress between two faults is random, so a run may need more faults
 * to cover enough cases.
 */
const EXTRA_FAULTS_MAX = 12;

export class Director {
  /** @type {string[]} */
  story = [];
  /** @type {Set<string>} The kinds of the operator's acts that have not succeeded yet. */
  undone;
  /** How many requests to put a zone to sleep have succeeded. None are made unless `undone` contains `sleep`. */
  sleeps = 0;
  #beganMs = performance.now();

  /**
   * @param {import("../../rig/cluster.mjs").Cluster} cluster
   * @param {import("./stage.mjs").Store} store
   * @param {import("./watch.mjs").Watch} watch
   */
  constructor(cluster, store, watch) {
    this.cluster = cluster;
    this.store = store;
    this.watch = watch;
    this.undone = new Set(["upgrade", "end", "trap", ...(cluster.nodes.length > 1 ? ["move"] : [])]);
  }

  /**
   * Runs the faults and the operator's actions. When it returns, all nodes have started and the database is up.
   * @type {(random: Random, count: number, hasEnoughCases: () => Promise<boolean>) => Promise<void>}
   */
  async play(random, count, hasEnoughCases) {
    let isOver = false;
    const faults = this.#breakThings(random.fork("faults"), count, hasEnoughCases).finally(() => {
      isOver = true;
    });
    const lulling = this.undone.has("sleep") && lull(this.cluster, random.fork("sleep"), () => isOver);
    await Promise.all([faults, lulling, this.#operate(random.fork("operator"), () => isOver)]);
    this.sleeps = (await lulling) || 0;
  }

  /** @type {(random: Random, count: number, hasEnoughCases: () => Promise<boolean>) => Promise<void>} */
  async #breakThings(random, count, hasEnoughCases) {
    const { nodes } = this.cluster;
    const whom = nodes.length > 1 ? ["one", "all"] : ["all"];
    const kinds = [
      ...["kill", "stop", "freeze"].flatMap((how) => whom.map((who) => `${how} ${who}`)),
      "silence database",
      "close database",
    ];
    const drawn = [];
    while (drawn.length < count) drawn.push(...random.shuffled(kinds));
    const ordered = random.shuffled([WORST, ...drawn.slice(1, count)]);
    for (let at = 0, isLast = false; !isLast && at < count + EXTRA_FAULTS_MAX; at++) {
      const hasRecovered = at === 0 || (await this.#recovery());
      // This is decided before the fault, because playing on after the last one could rescue a stranded player.
      isLast = at >= count - 1 && (!hasRecovered || (await hasEnoughCases()));
      const kind = ordered[at] ?? random.pick(kinds);
      await sleep(random.between(...REST_MS));
      const [how, who] = kind.split(" ");
      const victims = who === "one" ? [random.pick(nodes)] : nodes;
      const [awayMs, downMs] = [random.between(...AWAY_MS), random.between(...DOWN_MS)];
      this.#tell(`${how} ${who === "one" ? victims[0].name : who}`);
      if (who === "database") await this.store.away(() => sleep(awayMs), how === "silence");
      else if (how === "freeze") await this.#freeze(victims, awayMs);
      else {
        await Promise.all(victims.map((node) => (how === "kill" ? node.kill() : node.drain())));
        await sleep(downMs);
        await Promise.all(victims.map((node) => node.start()));
      }
      this.#tell("back");
    }
  }

  /** @type {(nodes: Node[], ms: number) => Promise<void>} */
  async #freeze(nodes, ms) {
    for (const node of nodes) node.stop();
    await sleep(ms);
    for (const node of nodes) {
      node.cont();
      node.isListed = true;
    }
  }

  /** Waits a limited time for all zones to run again. A world that does not recover is detected at the end of the run. */
  #recovery() {
    const sinceMs = performance.now();
    return within(RECOVERY_MS, () => this.watch.isWhole && this.watch.atMs > sinceMs);
  }

  /** @type {(random: Random, isOver: () => boolean) => Promise<void>} After the faults it makes up for the kinds that have failed. */
  async #operate(random, isOver) {
    const kinds = random.shuffled([...this.undone]);
    for (let at = 0; ; at++) {
      await within(random.between(...OPERATOR_MS), isOver);
      if (isOver()) break;
      await this.#act(kinds[at % kinds.length], random).catch(() => {});
    }
    for (const kind of this.undone) {
      await until(kind, () => this.#act(kind, random), RECOVERY_MS).catch(() => {});
      if (kind === "trap") await sleep(TRAPS_MS);
    }
  }

  /** @type {(kind: string, random: Random) => Promise<true>} */
  async #act(kind, random) {
    const { cluster, watch } = this;
    // Nobody may be about to leave a dungeon.
    const zones = watch.zones.filter(({ name }) => kind !== "trap" || !name.includes("/dungeon-"));
    /** @type {Zone} */
    const { match, name, owner, version } = random.pick(zones);
    const [route, body] = {
      move: ["move", { to: random.pick(cluster.nodes.filter((node) => node.name !== owner))?.name }],
      upgrade: ["upgrade", { to: VERSIONS.find((other) => other !== version) }],
      end: ["end", {}],
      sleep: ["sleep", {}],
      trap: ["signal", { data: { trapsMs: TRAPS_MS } }],
    }[kind];
    await cluster.any(random).ask("POST", `matches/${match}/${route}`, body, ASK_MS);
    this.undone.delete(kind);
    this.#tell(`${kind} ${name.split("/")[1]}`);
    return true;
  }

  #tell(/** @type {string} */ what) {
    this.story.push(`${((performance.now() - this.#beganMs) / 1000).toFixed(1)} ${what}`);
  }
}
