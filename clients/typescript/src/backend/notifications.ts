// Delivers a player's notifications. The server may push one twice, late or not at all, so a push is delivered only if it has the next
// number. After a gap, the client fetches the missing ones with `notification.list`.

import type { RookeryError } from "../errors.js";
import type { Answers, Notification } from "../protocol.js";
import type { Requester } from "../requester.js";
import { withData } from "./leaderboard.js";

export type { Notification };
export type NotificationPage = Answers["notification.listed"];

const RETRY_MS = 2000;

export class Notifications {
  constructor(private readonly server: Requester) {}

  /** Lists the unread notifications, or all numbered above `after` if given. `after: 0` lists all that the server still has. */
  async list({ signal, ...which }: { after?: number | undefined; limit?: number; signal?: AbortSignal } = {}): Promise<NotificationPage> {
    const page = await this.server.request("notification.list", which as object, signal);
    return { ...page, notifications: page.notifications.map(withData) };
  }

  /** Marks all notifications up to this number as read, on all of the player's devices. They are not delivered again. */
  async read(number: number): Promise<void> {
    await this.server.request("notification.read", { number });
  }
}

interface Reader {
  isWanted(): boolean;
  deliver(notification: Notification): void;
}

/** Delivers each unread notification once, in order. */
export class Inbox {
  #player = "";
  /** The highest notification number that was delivered or read. `undefined` until the first `notification.list` returns. */
  #last: number | undefined;
  #isListing = false;
  /** Whether the server may have notifications that were not fetched yet. */
  #isBehind = false;
  #retry: ReturnType<typeof setTimeout> | undefined;

  constructor(
    private readonly game: Requester & { readonly player: string; readonly link: string },
    private readonly reader: Reader,
  ) {}

  hear(notification: Notification): void {
    const last = this.#position();
    if (last !== undefined && notification.number <= last) return;
    if (notification.number - 1 === last) this.#deliver(notification);
    else this.catchUp();
  }

  /** Fetches missed notifications, if the client is online and a handler is registered. */
  catchUp(): void {
    clearTimeout(this.#retry);
    this.#isBehind = true;
    if (!this.#isListing) void this.#list();
  }

  async #list(): Promise<void> {
    this.#isListing = true;
    try {
      while (this.#isBehind && this.game.link === "online" && this.reader.isWanted()) {
        this.#isBehind = false;
        const [after, player] = [this.#position(), this.#player];
        const { notifications, read, last } = await this.game.request("notification.list", after === undefined ? {} : { after });
        if (this.game.player !== player) continue;
        this.#last = Math.max(this.#last ?? 0, read);
        // A handler may sign in as another player.
        for (const notification of notifications) if (this.game.player === player) this.#deliver(notification);
        if (notifications.length && this.#last < last) this.#isBehind = true;
      }
    } catch (error) {
      // After a final refusal the next connection asks again.
      const { retry, retryMs = RETRY_MS } = error as RookeryError;
      if (this.game.link === "online" && (retry || this.#isBehind)) this.#retry = setTimeout(() => this.catchUp(), retryMs);
    }
    this.#isListing = false;
  }

  #position(): number | undefined {
    if (this.game.player !== this.#player) [this.#player, this.#last] = [this.game.player, undefined];
    return this.#last;
  }

  #deliver(notification: Notification): void {
    if (notification.number <= (this.#last ?? 0) || !this.reader.isWanted()) return;
    this.#last = notification.number;
    this.reader.deliver(withData(notification));
  }
}
