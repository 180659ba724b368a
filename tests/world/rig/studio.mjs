// A cluster with its published games and its receiver of webhooks.

import { randomUUID } from "node:crypto";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { connect, signIn } from "../../launch/client.mjs";
import { Cluster } from "../../launch/nodes.mjs";
import { Receiver } from "../../launch/receiver.mjs";
import { inTime, until } from "../../launch/waiting.mjs";

const START_MS = 120_000;

export class Studio extends Cluster {
  /** No node runs yet, so that the caller can change their settings. */
  static async create(site, { games, binary, url, size }) {
    const receiver = Object.assign(new Receiver().setMaxListeners(0), { isFlaky: false });
    const { dir, logs } = site;
    const studio = new Studio({
      dir,
      logs,
      config: games.config,
      database: { url },
      webhooks: await receiver.listen(),
      sharesEngines: true,
      size,
    });
    delete studio.settings["backend.gates"];
    for (const { name } of studio.nodes) symlinkSync(games.compiled, join(dir, name, "modules"));
    site.onClose(() => {
      studio.kill();
      receiver.close();
    });
    return Object.assign(studio, { site, games, binary, receiver });
  }

  /** The first node migrates and compiles alone. */
  async open([first, ...others] = this.nodes) {
    await this.start([first]);
    for (const module of Object.values(this.games.modules)) await first.ask("PUT", "modules", module, START_MS);
    await this.start(others);
    return this;
  }

  /** Starts nodes, and waits until all that run see each other. */
  async start(nodes) {
    await inTime(START_MS, Promise.all(nodes.map((node) => node.start(this.binary))));
    const listed = this.nodes.filter(({ isListed }) => isListed);
    for (const node of listed) await until(`${node.name} sees the others`, async () => (await node.seesReady()).length === listed.length);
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
