// A cluster with its published games and its receiver of webhooks.

import { randomUUID } from "node:crypto";
import { connect, signIn } from "../../launch/client.mjs";
import { CardsCluster } from "../../launch/cluster.mjs";
import { Receiver } from "../../launch/receiver.mjs";
import { SHARED_CODE } from "../../rig/node.mjs";

const START_MS = 120_000;

export class Studio extends CardsCluster {
  /** Creates the cluster without starting its nodes, so that the caller can change their settings. */
  static async create(site, { games, binary, url, size }) {
    const receiver = Object.assign(new Receiver().setMaxListeners(0), { isFlaky: false });
    const { dir, logs } = site;
    const studio = new Studio({
      dir,
      logs,
      config: games.config,
      database: { url },
      webhooks: await receiver.listen(),
      binary,
      compiled: { engines: SHARED_CODE.engines, modules: games.compiled },
      startMs: START_MS,
      size,
    });
    delete studio.settings["backend.gates"];
    site.onClose(() => {
      studio.kill();
      receiver.close();
    });
    return Object.assign(studio, { site, games, binary, receiver });
  }

  /** Starts the nodes and publishes the games. The first node starts alone, to migrate the database and compile the modules. */
  async open([first, ...others] = this.nodes) {
    await this.start([first]);
    for (const module of Object.values(this.games.modules)) await first.ask("PUT", "modules", module, START_MS);
    await this.start(others);
    return this;
  }

  /** A new guest whose session stays on this node, or behind this load balancer. */
  async guest({ url }) {
    const game = connect(url, { learnNodes: false });
    this.site.onClose(() => game.close());
    await signIn(game, randomUUID());
    return game;
  }

  /** Resolves with the next webhook of this type whose data fits. */
  webhook(type, fits) {
    return new Promise((resolve) => {
      const look = (data) => {
        if (!fits(data)) return;
        this.receiver.off(type, look);
        resolve(data);
      };
      this.receiver.on(type, look);
    });
  }
}
