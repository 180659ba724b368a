// Simulates regions. The nodes' datagrams to each other and their database connections pass through relays that add the regions'
// latencies.

import { DatagramRelay } from "../../rig/relay.mjs";
import { PORT, storeUrl } from "./postgres.mjs";

/** The region of the database. */
export const HOME = "eu";

export class Geography {
  /** The region that is currently cut off from all others, if any. */
  cutOff;
  /** Whether the latencies between regions are temporarily switched off. */
  isFolded = false;

  /** `distances` has the round trips in milliseconds, under names such as `eu-us`. */
  constructor(distances) {
    this.distances = distances;
  }

  /** Gives each node its region. `targets` has a function for each host of the database's URL, as a `Relay` takes it. */
  async settle(studio, regions, targets) {
    const { site, nodes } = studio;
    for (const [at, node] of nodes.entries()) {
      node.region = regions[at];
      const ways = await Promise.all(targets.map((target) => site.relay(target, this.#link(node.region, HOME))));
      Object.assign(node.settings, { "node.region": node.region, "store.url": storeUrl(...ways) });
    }
    await this.#relayMesh(site, nodes);
    studio.settings["cluster.seeds"] = nodes.map(({ settings }) => settings["advertise.peer"]).join(",");
  }

  /** Runs `work` with the latencies between regions switched off, so that it is quick. */
  async folded(work) {
    this.isFolded = true;
    await work();
    this.isFolded = false;
  }

  #link(one, other) {
    const world = this;
    return {
      get rttMs() {
        return one === other || world.isFolded ? 0 : (world.distances[`${one}-${other}`] ?? world.distances[`${other}-${one}`]);
      },
      get isCut() {
        return one !== other && [one, other].includes(world.cutOff);
      },
    };
  }

  /**
   * Routes the traffic between nodes through relays. Each node advertises a relay, which forwards what arrives through the sender's relay,
   * so that the answer takes the same path.
   */
  async #relayMesh(site, nodes) {
    const relays = new Map();
    for (const node of nodes) {
      const links = new Map(nodes.map(({ peer, region }) => [peer, this.#link(region, node.region)]));
      const routeOf = (sender) => links.has(sender) && { link: links.get(sender), via: relays.get(sender) };
      const relay = await DatagramRelay.open(node.peer, routeOf, { host: site.host(), port: PORT });
      site.onClose(() => relay.close());
      relays.set(node.peer, relay);
      node.settings["advertise.peer"] = relay.address;
    }
  }
}
