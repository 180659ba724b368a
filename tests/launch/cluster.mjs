// The cluster of a studio that runs `cards` on PostgreSQL, with a host of its own for each node.

import { loopbackNetwork, onHost } from "../rig/addresses.mjs";
import { Cluster } from "../rig/cluster.mjs";

/** The timeout for a node's start. It is long because the first upgraded node migrates the database before it is ready. */
const START_MS = 1_200_000;
const BALANCER_MS = 250;

export class CardsCluster extends Cluster {
  /**
   * Creates a cluster of `size` nodes on `database` that sends its webhooks to `webhooks`. The other fields are passed on as the nodes'
   * setup.
   */
  constructor({ database, webhooks, size = 3, ...setup }) {
    const network = loopbackNetwork();
    const settings = {
      "store.url": database.url,
      "backend.gates": "cards",
      "endpoints.studio.url": webhooks,
      "endpoints.studio.events": "match.ended",
      // All players come from one address.
      "limits.accounts": "1000/s burst 2000",
    };
    const addresses = Array.from({ length: size }, (_, at) => onHost(`${network}.${at + 1}`));
    super({ startMs: START_MS, balancerMs: BALANCER_MS, ...setup, settings }, addresses);
  }
}
