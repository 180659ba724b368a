// Reads one leaderboard. Only match logic and functions submit scores.

import { readPayload } from "../frames.js";
import type { Answers, LeaderboardEntry } from "../protocol.js";
import type { Requester } from "../requester.js";

export interface Entry<D = unknown> extends LeaderboardEntry {
  data?: D;
}

export type LeaderboardPage<D = unknown> = Omit<Answers["leaderboard.entries"], "entries"> & { entries: Entry<D>[] };

export interface BoardOptions {
  /** The bucket to read: a partition of the leaderboard with its own ranking. Default: the scores without a bucket. */
  bucket?: string | undefined;
  /** 0 is the current period, -1 the one before, and so on. Default: 0. */
  period?: number | undefined;
  limit?: number | undefined;
  signal?: AbortSignal | undefined;
}

export class Leaderboard<D = unknown> {
  constructor(
    private readonly server: Requester,
    readonly module: string,
    readonly board: string,
  ) {}

  /** Returns the best entries. The page has a `cursor` when there are more: give it to the next call. */
  top(options: BoardOptions & { cursor?: string | undefined } = {}): Promise<LeaderboardPage<D>> {
    return this.page("leaderboard.top", options);
  }

  /** Returns the player's entry and its neighbours, or no entries if the player has no score. */
  around(options: BoardOptions = {}): Promise<LeaderboardPage<D>> {
    return this.page("leaderboard.around", options);
  }

  /** Returns the entries of the player and the player's friends, ranked among themselves. */
  friends(options: BoardOptions = {}): Promise<LeaderboardPage<D>> {
    return this.page("leaderboard.friends", options);
  }

  private async page(type: `leaderboard.${"top" | "around" | "friends"}`, { signal, ...which }: BoardOptions): Promise<LeaderboardPage<D>> {
    const page = await this.server.request(type, { ...(which as object), module: this.module, board: this.board }, signal);
    return { ...page, entries: page.entries.map(withData) as Entry<D>[] };
  }
}

/** Returns a score or a notification with its `data` decoded, whether it arrived as JSON or as MessagePack. */
export function withData<T extends { data?: unknown }>(item: T): T {
  return "data" in item ? { ...item, data: readPayload("json", item.data) } : item;
}
