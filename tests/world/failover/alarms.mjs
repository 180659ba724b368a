// Polls the sources from which an operator would learn of lost writes or of two primaries, and records when each first reports it.

import { sleep } from "../../rig/waiting.mjs";
import { command } from "../rig/games.mjs";

const LOOK_EVERY_MS = 500;
/** How often `rookery status` is polled. Each poll starts a process. */
const COMMAND_EVERY_MS = 1000;
const ANSWER_MS = 2000;

export class Alarms {
  /**
   * The lost-write alarms by source, each as `{ firstAt, isOn }`. `#splits` has those for two primaries. A source that has never answered,
   * such as a missing metric, has no `isOn`.
   */
  #losses = {};
  #splits = {};
  #spans = [];
  #isOn = true;
  #tasks = [];

  constructor(studio) {
    this.studio = studio;
    studio.site.onClose(() => this.finish());
  }

  start() {
    const { nodes, binary } = this.studio;
    for (const node of nodes) {
      const [loss, split] = [place(this.#losses, `the metric of ${node.name}`), place(this.#splits, node.name)];
      this.#repeat(LOOK_EVERY_MS, async () => {
        const text = await (await fetch(`${node.opsUrl}/metrics`, { signal: AbortSignal.timeout(ANSWER_MS) })).text();
        loss(/^rookery_store_writes_lost_total (\d+)/m.exec(text)[1] > 0);
        split(/^rookery_store_split (\d+)/m.exec(text)[1] > 0);
      });
    }
    const [cluster, audit, status] = ["GET /v1/cluster", "the audit log", "rookery status"].map((name) => place(this.#losses, name));
    this.#repeat(LOOK_EVERY_MS, async () => {
      this.#spans = (await nodes[0].ask("GET", "cluster", undefined, ANSWER_MS)).lost_writes ?? [];
      cluster(this.#spans.length > 0);
    });
    // The probes add twenty entries a second.
    this.#repeat(LOOK_EVERY_MS, async () =>
      audit(JSON.stringify(await nodes[1].ask("GET", "audit?limit=100", undefined, ANSWER_MS)).includes("store.writes_lost")),
    );
    this.#repeat(COMMAND_EVERY_MS, async () => {
      // It prints its table also when it exits with an error.
      const { stdout } = await command(binary, "status", "--ops", nodes[2].ops).catch((error) => error);
      if (stdout) status(stdout.includes("lost writes"));
    });
  }

  async finish() {
    this.#isOn = false;
    await Promise.all(this.#tasks);
    return { losses: this.#losses, splits: this.#splits, spans: this.#spans };
  }

  #repeat(everyMs, look) {
    const task = async () => {
      while (this.#isOn) await Promise.allSettled([look(), sleep(everyMs)]);
    };
    this.#tasks.push(task());
  }
}

/** Registers an alarm source, and returns the function that records whether its alarm is on. */
function place(places, name) {
  places[name] = {};
  return (isOn) => {
    places[name].isOn = isOn;
    if (isOn) places[name].firstAt ??= Date.now();
  };
}
