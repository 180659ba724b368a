// Client API for parties: groups of players who queue together. `game.on("party", …)` reports every change of the party.

import type { Answers } from "./protocol.js";
import type { Requester } from "./requester.js";

export type PartyState = Answers["party.state"];

export class Party {
  constructor(private readonly server: Requester) {}

  /** Creates a party, or returns the one that the player is in. Others join it by its `code`. */
  create(signal?: AbortSignal): Promise<PartyState> {
    return this.server.request("party.create", {}, signal);
  }

  join(code: string, signal?: AbortSignal): Promise<PartyState> {
    return this.server.request("party.join", { code }, signal);
  }

  leave(): Promise<PartyState> {
    return this.server.request("party.leave", {});
  }

  /** Removes a player from the party. Only its leader may. */
  kick(player: string): Promise<PartyState> {
    return this.server.request("party.kick", { player });
  }
}
