// Client API for presence: who is online, and with what status.

import type { PlayerPresence } from "./protocol.js";
import type { Requester } from "./requester.js";

export class Presence {
  constructor(private readonly server: Requester) {}

  /** Sets this player's status. Without a text it clears the status. */
  async set(status?: string): Promise<void> {
    await this.server.request("presence.set", status === undefined ? {} : { status });
  }

  /** Returns the presence of these players, and subscribes to it: `game.on("presence", …)` gets every later change. */
  async watch(players: string[], signal?: AbortSignal): Promise<PlayerPresence[]> {
    return (await this.server.request("presence.watch", { players }, signal)).players;
  }

  /** Unsubscribes from these players, or from all. */
  async unwatch(players?: string[]): Promise<void> {
    await this.server.request("presence.unwatch", players ? { players } : {});
  }
}
