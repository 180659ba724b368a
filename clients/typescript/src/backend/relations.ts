// Client API for friends, blocks and groups. `backend.on("relation", …)` reports changes.

import type { Answers, Group, Relation } from "../protocol.js";
import type { Requester } from "../requester.js";

export interface PageOptions {
  limit?: number | undefined;
  /** The `cursor` of the previous page. */
  cursor?: string | undefined;
  signal?: AbortSignal | undefined;
}

type Page = Promise<Answers["relation.listed"]>;

/** The player's friends, or the players whom the player has blocked. */
export class Relations {
  constructor(
    private readonly server: Requester,
    private readonly kind: "friend" | "block",
  ) {}

  /** On `friends`: invites the player, or accepts their invitation. On `blocks`: blocks the player. */
  add(player: string): Promise<Relation> {
    return changed(this.server.request(`${this.kind}.add`, { player }));
  }

  /** On `friends`: ends the friendship, or withdraws or declines an invitation. On `blocks`: unblocks the player. */
  remove(player: string): Promise<Relation> {
    return changed(this.server.request(`${this.kind}.remove`, { player }));
  }

  /** Lists the friends or the blocked players. For friends, `state` distinguishes invitations from friendships. */
  list({ signal, ...page }: PageOptions = {}): Page {
    return this.server.request("relation.list", { ...(page as object), kind: this.kind }, signal);
  }
}

/** Creates, finds and manages groups of players, which are addressed by id. A group's chat is `game.channel("group:" + id)`. */
export class Groups {
  constructor(private readonly server: Requester) {}

  /** Creates a group that the player owns. Anybody may join one that is `open`. */
  async create(name: string, { open = false, maxMembers }: { open?: boolean; maxMembers?: number } = {}): Promise<Group> {
    return (await this.server.request("group.create", { name, open, max_members: maxMembers as number })).group;
  }

  /** Lists the cluster's groups, or searches their names for `query`. */
  list({ signal, ...which }: PageOptions & { query?: string | undefined } = {}): Promise<Answers["group.listed"]> {
    return this.server.request("group.list", which as object, signal);
  }

  /** Lists the player's memberships, with invitations and requests. */
  mine({ signal, ...page }: PageOptions = {}): Page {
    return this.server.request("relation.list", { ...(page as object), kind: "member" }, signal);
  }

  members(group: string, { signal, ...page }: PageOptions = {}): Page {
    return this.server.request("relation.list", { ...(page as object), kind: "member", group }, signal);
  }

  /** Enters an open group, accepts an invitation, or else asks to be let in. */
  join(group: string): Promise<Relation> {
    return changed(this.server.request("group.join", { group }));
  }

  leave(group: string): Promise<Relation> {
    return changed(this.server.request("group.leave", { group }));
  }

  /** Invites a player, or accepts one who asked. */
  add(group: string, player: string): Promise<Relation> {
    return changed(this.server.request("group.add", { group, player }));
  }

  remove(group: string, player: string): Promise<Relation> {
    return changed(this.server.request("group.remove", { group, player }));
  }

  setRole(group: string, player: string, role: "owner" | "admin" | "member"): Promise<Relation> {
    return changed(this.server.request("group.set_role", { group, player, role }));
  }
}

async function changed(answer: Promise<Answers["relation.state"]>): Promise<Relation> {
  return (await answer).relation;
}
