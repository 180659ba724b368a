// Client API for the backend features: account, counters, leaderboards, friends, blocks, groups, notifications and regions. It can be
// bundled separately, so it uses only the client's public methods. Calling a module's functions is part of the main client.

import { PlayerAccount } from "./backend/account.js";
import { Leaderboard } from "./backend/leaderboard.js";
import { Inbox, type Notification, Notifications } from "./backend/notifications.js";
import { roundTrips } from "./backend/regions.js";
import { Groups, Relations } from "./backend/relations.js";
import { Events } from "./events.js";
import type { FoundPlayer, Region, Relation } from "./protocol.js";
import type { Rookery } from "./rookery.js";

export type { Credential, PasswordReset } from "./backend/account.js";
export type { BoardOptions, Entry, LeaderboardPage } from "./backend/leaderboard.js";
export type { NotificationPage } from "./backend/notifications.js";
export type { PageOptions } from "./backend/relations.js";
export type { FoundPlayer, Groups, Leaderboard, Notification, Notifications, PlayerAccount, Relations };

export interface BackendEvents {
  /** An unread notification. Each arrives once and in order, starting with the backlog. None is delivered until a handler is registered. */
  notification: (notification: Notification) => void;
  /** A friendship or membership of the player has changed. Changes during a lost connection are not reported. */
  relation: (relation: Relation) => void;
}

/** Reads and changes what the server keeps for the player who is signed in to `game`. Make one for each client. */
export class Backend extends Events<BackendEvents> {
  readonly account: PlayerAccount;
  readonly friends: Relations;
  readonly blocks: Relations;
  readonly groups: Groups;
  readonly notifications: Notifications;
  readonly #game: Rookery;
  readonly #inbox: Inbox;

  constructor(game: Rookery) {
    super();
    this.#game = game;
    this.account = new PlayerAccount(game);
    this.friends = new Relations(game, "friend");
    this.blocks = new Relations(game, "block");
    this.groups = new Groups(game);
    this.notifications = new Notifications(game);
    this.#inbox = new Inbox(game, {
      isWanted: () => this.isHeard("notification"),
      deliver: (notification) => this.emit("notification", notification),
    });
    game.on("link", () => this.#inbox.catchUp());
    game.on("push", ({ type, ...push }) => {
      if (type === "notification.received") this.#inbox.hear(push as Notification);
      else if (type === "relation.changed") this.emit("relation", push.relation);
    });
  }

  override on<N extends keyof BackendEvents>(name: N, handler: BackendEvents[N]): () => void {
    const off = super.on(name, handler);
    if (name === "notification") this.#inbox.catchUp();
    return off;
  }

  /** Returns the player's counters in a module's namespace. A counter that was never changed is absent. */
  async counters(module: string, signal?: AbortSignal): Promise<Record<string, number>> {
    return (await this.#game.request("counter.list", { module }, signal)).counters;
  }

  /** Finds the players who have exactly this name, in any letter case: the one who has registered it, then the newest, 20 at most. */
  async findPlayers(name: string, signal?: AbortSignal): Promise<{ players: FoundPlayer[]; more: boolean }> {
    const { players, more } = await this.#game.request("player.find", { name }, signal);
    return { players, more };
  }

  /** Returns one of the boards that a module declares. `D` is the type of the `data` of its scores. */
  leaderboard<D = unknown>(module: string, board: string): Leaderboard<D> {
    return new Leaderboard(this.#game, module, board);
  }

  /** Lists the cluster's regions with their nodes. */
  async regions(signal?: AbortSignal): Promise<Region[]> {
    return (await this.#game.request("region.list", {}, signal)).regions;
  }

  /** Measures each region's round trip in ms, for the `rtt` option of `game.queue`. Regions that do not answer in time are left out. */
  async roundTrips({ timeoutMs = 3000, signal }: { timeoutMs?: number; signal?: AbortSignal } = {}): Promise<Record<string, number>> {
    return roundTrips(await this.regions(signal), this.#game.dial, timeoutMs, signal);
  }
}
