// Sends small probe commits through each node. Each uses its name as its reason in the counter ledger, which later shows in which database
// it was written.

import { sleep } from "../../rig/waiting.mjs";

const REST_MS = 150;
const ANSWER_MS = 4000;

export class Probes {
  /** The probes that were sent, each as `{ name, node, from, to, isAcknowledged }`, with times in Unix milliseconds. */
  sent = [];
  #isOn = true;
  #tasks = [];

  constructor(studio) {
    this.studio = studio;
    studio.site.onClose(() => this.finish());
  }

  start() {
    this.#tasks = this.studio.nodes.map((node) => this.#keepSending(node));
  }

  finish() {
    this.#isOn = false;
    return Promise.all(this.#tasks);
  }

  async #keepSending(node) {
    for (let number = 0; this.#isOn; number++) {
      const [name, from] = [`probe ${node.name} ${number}`, Date.now()];
      const commit = { key: name, ops: [{ op: "add", owner: node.name, name: "probes", amount: 1, reason: name }] };
      const isAcknowledged = await node.ask("POST", "commits/cards", commit, ANSWER_MS).then(
        () => true,
        () => false,
      );
      this.sent.push({ name, node: node.name, from, to: Date.now(), isAcknowledged });
      await sleep(REST_MS);
    }
  }
}
