// Schedules the launch test's disruptions at seeded times: first the upgrade, and then the "bad hour" of faults.

import { fork } from "node:child_process";
import { adopt } from "../rig/node.mjs";
import { inTime, sleep, until, within } from "../rig/waiting.mjs";
import { buy } from "./bots.mjs";
import { connect, signIn } from "./client.mjs";
import { GOLD, MODULE } from "./game.mjs";

/** How many purchases are sent to the node that the test has paused. */
const PROBES = 4;
/** How long a disruption still counts after the cluster has recovered, so that the piled-up requests are answered. */
const AFTER_PAUSE_MS = 2000;
/** The longest recovery that is excused as part of a disruption. Requests after that count towards the results. */
const RECOVERY_MS = 30_000;

export class Director {
  /** The request and session counts that the greedy player reports. */
  greed = { answered: 0, refused: 0, sessions: 0 };
  #greedy;

  constructor({ cluster, database, record, stored, game, options }) {
    Object.assign(this, { cluster, database, record, stored, game, options });
  }

  async upgrade(random) {
    const { cluster, record, options } = this;
    for (const [turn, node] of random.shuffled(cluster.nodes).entries()) {
      await sleep(random.between(0, 50 * options.seconds));
      await record.during("drain", () => node.drain());
      await record.during(turn === 0 ? "migration" : "start", async () => {
        await node.start(options.binary);
        await cluster.settled();
      });
    }
  }

  /**
   * Runs a publish, a node pause and a node kill in a seeded order. Each starts in its own third of the run, or when the previous one is
   * over.
   */
  async badHour(random) {
    const { record, options } = this;
    const began = record.now();
    const at = (share) => sleep(Math.max(0, began + share * options.seconds * 1000 - record.now()));
    await at(random.between(0, 0.05));
    await record.during("greedy", async () => {
      this.#startGreedy();
      await until("the greedy player has had an answer", () => this.greed.answered > 0);
      const acts = { publish: (own) => this.#publish(own), stop: (own) => this.#stop(own), kill: (own) => this.#kill(own) };
      for (const [turn, name] of random.shuffled(Object.keys(acts)).entries()) {
        await at(0.1 + 0.3 * turn + random.between(0, 0.1));
        await acts[name](random.fork(name));
      }
      await at(1);
      this.dismissGreedy();
    });
  }

  #startGreedy() {
    const { sessions, greed } = this.options;
    const orders = {
      urls: this.cluster.nodes.map(({ url }) => url),
      device: this.stored.next().value?.device,
      sessions,
      ...greed,
    };
    this.#greedy = adopt(fork(new URL("greedy.mjs", import.meta.url), [JSON.stringify(orders)]));
    this.#greedy.on("message", (counts) => Object.assign(this.greed, counts));
  }

  dismissGreedy() {
    this.#greedy?.kill("SIGKILL");
  }

  async #publish(random) {
    const { cluster, record, game } = this;
    await record.during("publish", async () => {
      await cluster.any(random).ask("PUT", "modules", game.second, 300_000);
      const serves = async (node) => (await node.ask("POST", `functions/${MODULE}/edition`, {})).data === 2;
      for (const node of cluster.nodes) await until(`${node.name} serves the new version`, () => serves(node), 300_000);
    });
  }

  /**
   * Pauses a node, and sends it purchases that the buyers cannot afford. Their clients retry on another node, which refuses them. Then the
   * buyers get the gold, and the node resumes with the first attempts still queued.
   */
  async #stop(random) {
    const { cluster, record, options } = this;
    const victim = random.pick(cluster.nodes);
    const buyers = Array.from({ length: PROBES }, () => connect(victim.url));
    const order = (game, name) => inTime(60_000, buy(record, game, "pack", `${name} ${game.player}`, GOLD.pack));
    try {
      const enter = (game, at) => inTime(30_000, signIn(game, `device-of-${random.seed}-${at}`)).then(() => true);
      await Promise.all(buyers.map((game, at) => until("a buyer is signed in", () => enter(game, at))));
      record.newcomers.push(...buyers.map(({ player }) => player));
      await record.during("stop", async () => {
        victim.stop();
        const ordered = Promise.allSettled(buyers.map((game) => order(game, "stale").then(() => this.#credit(game.player, random))));
        await Promise.all([ordered, sleep(random.between(...options.stopMs))]);
        victim.cont();
        await within(RECOVERY_MS, () => cluster.isSettled());
        await sleep(AFTER_PAUSE_MS);
      });
      await cluster.settled();
      victim.isListed = true;
      // These show that the gold was there to be taken.
      await Promise.allSettled(buyers.map((game) => order(game, "fresh")));
    } finally {
      for (const game of buyers) game.close();
    }
  }

  async #credit(player, random) {
    const amount = 2 * GOLD.pack;
    const commit = { key: `credit ${player}`, ops: [{ op: "add", owner: player, name: "gold", amount, reason: "credit" }] };
    this.record.credits.push({ player, amount });
    await until("a credit is answered", () => this.cluster.any(random).ask("POST", `commits/${MODULE}`, commit));
  }

  async #kill(random) {
    const { cluster, database, record, options } = this;
    const victim = random.pick(cluster.nodes);
    const others = cluster.nodes.filter((node) => node !== victim);
    const isMissed = async () => !(await Promise.all(others.map((node) => node.seesReady()))).flat().includes(victim.name);
    const held = `matches where status = 'running' and ended_at is null and owner = '${victim.name}'`;
    await record.during("kill", async () => {
      await victim.kill();
      await within(RECOVERY_MS, async () => (await isMissed()) && (await database.count(held)) === 0);
      await sleep(AFTER_PAUSE_MS);
    });
    await record.during("start", async () => {
      await victim.start(options.binary);
      await cluster.settled();
    });
  }
}
