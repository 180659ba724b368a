// React hooks for the client. Each re-renders its component when the value that it returns has changed.

import { type DependencyList, useCallback, useSyncExternalStore } from "react";
import type { Match, MatchTypes, StateOf } from "./match.js";
import type { MatchFilter } from "./match_list.js";
import type { ListedMatch, PlayerInfo } from "./protocol.js";
import type { Rookery } from "./rookery.js";
import type { LinkState } from "./session.js";
import { type Start, useWork } from "./use_work.js";

/** What `useMatch` returns. Both fields are undefined while the join is under way. */
export interface MatchResult<T extends MatchTypes, M extends Match<T> = Match<T>> {
  match: M | undefined;
  error: Error | undefined;
}

type Join<T extends MatchTypes, M = Match<T>> = (signal: AbortSignal) => Promise<M & Match<T>>;

const JOINING = { match: undefined, error: undefined };

/**
 * Joins a match while the component is mounted: `useMatch(game, (signal) => game.join(code, null, { signal }), [code])`. It leaves and
 * joins again when `deps` change, and joins again when the player signs in anew. With `null` it joins nothing. The match's events wait
 * until the component's effects have run. Fast Refresh keeps the seat. Unmounting also keeps it if it is a lasting seat, which outlives
 * the session in a match that can sleep.
 */
export function useMatch<T extends MatchTypes, M extends Match<T> = Match<T>>(
  game: Rookery,
  join: Join<T, M> | null,
  deps: DependencyList,
): MatchResult<T, M> {
  return useWork<MatchResult<T>>(JOINING, join && seating<T>(game, join), [game, join === null, ...deps]) as MatchResult<T, M>;
}

/** Returns the work that `useMatch` runs: it joins the match, and joins again after each new sign-in. */
function seating<T extends MatchTypes>(game: Rookery, join: Join<T>): Start<MatchResult<T>> {
  return (show) => {
    const again = () => {
      stop();
      show(JOINING);
      stop = sit(game, join, show, again);
    };
    let stop = sit(game, join, show, again);
    return () => stop();
  };
}

/** Joins once, and returns a cleanup function that leaves the match. Calls `again` when a new session has replaced that join's. */
function sit<T extends MatchTypes>(
  game: Rookery,
  join: Join<T>,
  show: Parameters<Start<MatchResult<T>>>[0],
  again: () => void,
): () => void {
  const abort = new AbortController();
  const leave = (match?: Match<T>, keepsSeat = match?.wantsSeat) => void (keepsSeat ? match?.detach() : match?.leave())?.catch(() => {});
  let seated: Match<T> | undefined;
  let hasEnded = false;
  /** The error code with which the client went offline, if that happened after the join had settled. */
  let lostBy: string | undefined;
  let wasOffline = false;
  const off = game.on("link", (state, why) => {
    wasOffline ||= state === "offline";
    if (state === "offline") lostBy = hasEnded ? why?.code : undefined;
    // A session that was only interrupted keeps its seats.
    else if (lostBy && (lostBy === "offline" || !seated || seated.isOver)) again();
    else lostBy = undefined;
  });
  (async () => join(abort.signal))().then(
    (match) => {
      if (abort.signal.aborted) return leave(match, match.rejoined && !!match.wantsSeat);
      [seated, hasEnded] = [match, true];
      const changed = () => show({ match, error: undefined });
      match.on("over", changed);
      match.on("moved", changed);
      match.on("reseated", changed);
      show({ match, error: undefined }, match.hold());
    },
    (error) => {
      if (abort.signal.aborted) return;
      if (game.link === "offline") lostBy = "offline";
      // The session ended under the join, and the next one has begun already.
      else if (wasOffline && error?.code === "offline") return again();
      hasEnded = true;
      show({ match: undefined, error });
    },
  );
  return () => {
    off();
    abort.abort();
    leave(seated);
  };
}

/**
 * The public matches that fit the filter, kept up to date as by `game.watchMatches`; `undefined` until the first list has arrived. The filter may
 * be a new object in each render. With `null` it watches nothing.
 */
export function useMatches(game: Rookery, filter: MatchFilter | null = {}): ListedMatch[] | undefined {
  return useWork<ListedMatch[] | undefined>(undefined, filter && ((show) => game.watchMatches(filter, show)), [
    game,
    JSON.stringify(filter),
  ]);
}

/** The state of the client's connection: `online`, `retrying` or `offline`. */
export function useLink(game: Rookery): LinkState {
  const subscribe = useCallback((changed: () => void) => game.on("link", changed), [game]);
  const now = () => game.link;
  return useSyncExternalStore(subscribe, now, now);
}

/** The newest value of a key that the match publishes. */
export function useValue<T extends MatchTypes, K extends string & keyof StateOf<T>>(match: Match<T>, key: K): StateOf<T>[K] | undefined {
  const subscribe = useCallback((changed: () => void) => match.state.on("change", (of) => of === key && changed()), [match, key]);
  const now = () => match.state.get(key);
  return useSyncExternalStore(subscribe, now, now);
}

/** The players in the match, by seat. */
export function usePlayers<T extends MatchTypes>(match: Match<T>): ReadonlyMap<number, PlayerInfo> {
  const subscribe = useCallback(
    (changed: () => void) => {
      const ends = [match.on("players", changed), match.on("reset", changed), match.on("moved", changed)];
      return () => {
        for (const end of ends) end();
      };
    },
    [match],
  );
  const now = () => match.players;
  return useSyncExternalStore(subscribe, now, now);
}
