// A test cluster: nodes that share a secret and a database, and are each other's seeds.

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { freePorts } from "./addresses.mjs";
import { Node } from "./node.mjs";
import { until } from "./waiting.mjs";

export class Cluster {
  /**
   * Makes `node-1`, `node-2` and so on. None runs yet, so the caller can change `settings`, and those of each node.
   * The database is a SQLite file, unless the setup has a `store.url`.
   * @param {import("./node.mjs").Setup} setup
   * @param {import("./addresses.mjs").Addresses[]} addresses
   */
  constructor(setup, addresses) {
    /** @type {import("./node.mjs").Settings} */
    this.settings = {
      "store.url": `sqlite://${join(setup.dir, "rookery.db")}`,
      "cluster.secret": randomBytes(32).toString("hex"),
      "cluster.seeds": addresses.map(({ peer }) => peer).join(","),
      ...setup.settings,
    };
    this.nodes = addresses.map((own, at) => new Node(`node-${at + 1}`, { ...setup, settings: this.settings }, own));
  }

  /**
   * Makes three nodes on 127.0.0.1 that do not rebalance matches, so those stay where a test puts them. None runs yet.
   * @param {import("./node.mjs").Setup} setup
   */
  static async ofThree(setup) {
    const free = (await freePorts(9)).map((port) => `127.0.0.1:${port}`);
    const next = () => String(free.pop());
    const addresses = [1, 2, 3].map(() => ({ client: next(), peer: next(), ops: next() }));
    return new Cluster({ ...setup, settings: { "cluster.rebalance": "false", ...setup.settings } }, addresses);
  }

  /**
   * Creates a cluster of three nodes with `ofThree`, and starts it.
   * @param {import("./node.mjs").Setup} setup
   */
  static async startThree(setup) {
    return (await Cluster.ofThree(setup)).start();
  }

  /**
   * Starts these nodes, or else all that do not run. Then it waits until the listed nodes see each other, and no others.
   * @param {Node[]} [nodes] If omitted, a crashed node causes an error, because restarting it would hide the crash.
   */
  async start(nodes) {
    const [crash] = this.nodes.flatMap(({ crashes }) => crashes);
    if (crash && !nodes) throw new Error(crash);
    await Promise.all((nodes ?? this.nodes.filter(({ pid }) => !pid)).map((node) => node.start()));
    const listed = this.nodes.filter(({ isListed }) => isListed);
    for (const node of listed) await until(`${node.name} sees the others`, async () => (await node.seesReady()).length === listed.length);
    return this;
  }

  /**
   * Returns a node that a load balancer would choose.
   * @param {{ pick(nodes: Node[]): Node | undefined }} random
   */
  any(random) {
    return random.pick(this.nodes.filter(({ isListed }) => isListed)) ?? this.nodes[0];
  }

  async isSettled() {
    return (await Promise.all(this.nodes.map((node) => node.seesReady()))).every((ready) => ready.length === this.nodes.length);
  }

  settled() {
    return until("all nodes see each other ready", () => this.isSettled());
  }

  drain() {
    return Promise.all(this.nodes.map((node) => node.drain()));
  }

  kill() {
    return Promise.all(this.nodes.map((node) => node.kill()));
  }
}
