// Hooks for React: they draw a component anew when what it shows has changed.

import { useCallback, useSyncExternalStore } from "react";
import type { Match, MatchTypes, StateOf } from "./match.js";
import type { PlayerInfo } from "./protocol.js";
import type { Rookery } from "./rookery.js";
import type { LinkState } from "./session.js";

/** Whether the client is connected. */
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
