// Hooks for React: they draw a component anew when what it shows has changed.

import { type DependencyList, useCallback, useEffect, useMemo, useSyncExternalStore } from "react";
import type { Match, MatchTypes, StateOf } from "./match.js";
import type { PlayerInfo } from "./protocol.js";
import type { Rookery } from "./rookery.js";
import type { LinkState } from "./session.js";

/** What `useMatch` returns. Both fields are undefined while the join is under way. */
export interface MatchResult<T extends MatchTypes> {
  match: Match<T> | undefined;
  error: Error | undefined;
}

type Join<T extends MatchTypes> = (signal: AbortSignal) => Promise<Match<T>>;

const JOINING = { match: undefined, error: undefined };

/**
 * Joins a match while the component is mounted: `useMatch(game, (signal) => game.join(code, null, { signal }), [code])`. It leaves and
 * joins again when `deps` change, and joins again when the player signs in anew. With `null` it joins nothing. The match's events wait
 * until the component's effects have run.
 */
export function useMatch<T extends MatchTypes>(game: Rookery, join: Join<T> | null, deps: DependencyList): MatchResult<T> {
  // biome-ignore lint/correctness/useExhaustiveDependencies: as for `useEffect`, the caller's `deps` say when `join` is another one.
  const seating = useMemo(() => new Seating(game, join), [game, join === null, ...deps]);
  const result = useSyncExternalStore(seating.subscribe, seating.now, seating.now);
  useEffect(() => seating.shown(result), [seating, result]);
  return result;
}

/** One join of `useMatch`, as a store. It holds the seat while React is subscribed. */
class Seating<T extends MatchTypes> {
  #result: MatchResult<T> = JOINING;
  #changed: (() => void) | null = null;
  #stop: (() => void) | null = null;
  /** Lets the match's events flow. */
  #release: (() => void) | null = null;

  constructor(
    private readonly game: Rookery,
    private readonly join: Join<T> | null,
  ) {}

  readonly now = (): MatchResult<T> => this.#result;

  readonly subscribe = (changed: () => void): (() => void) => {
    this.#listen(changed);
    return () => this.#listen(null);
  };

  /** React has committed this result, and the handlers of the same commit's effects are about to be attached. */
  shown({ match }: MatchResult<T>): void {
    if (!match || match !== this.#result.match) return;
    this.#release?.();
    this.#release = null;
  }

  #listen(changed: (() => void) | null): void {
    this.#changed = changed;
    // StrictMode unsubscribes and subscribes again in one go, so only the state after that counts.
    queueMicrotask(() => {
      if (!this.#changed) this.#stop?.();
      else if (!this.#stop) this.#start();
    });
  }

  #start(): void {
    const { game, join } = this;
    if (!join) return;
    const abort = new AbortController();
    const leave = (match?: Match<T>) => void match?.leave().catch(() => {});
    const again = () => {
      this.#stop?.();
      this.#start();
    };
    /** The code with which the client went offline after the join had ended. */
    let lostBy: string | undefined;
    let wasOffline = false;
    const off = game.on("link", (state, why) => {
      const { match, error } = this.#result;
      wasOffline ||= state === "offline";
      if (state === "offline") lostBy = match || error ? why?.code : undefined;
      // A session that was only interrupted keeps its seats.
      else if (lostBy && (lostBy === "offline" || !match || match.isOver)) again();
      else lostBy = undefined;
    });
    this.#stop = () => {
      this.#stop = null;
      off();
      abort.abort();
      leave(this.#result.match);
      this.#show(JOINING);
    };
    (async () => join(abort.signal))().then(
      (match) => {
        if (abort.signal.aborted) return leave(match);
        const show = () => this.#show({ match, error: undefined });
        this.#release = match.hold();
        match.on("over", show);
        match.on("moved", show);
        show();
      },
      (error) => {
        if (abort.signal.aborted) return;
        if (game.link === "offline") lostBy = "offline";
        // The session ended under the join, and the next one has begun already.
        else if (wasOffline && error?.code === "offline") return again();
        this.#show({ match: undefined, error });
      },
    );
  }

  #show(result: MatchResult<T>): void {
    this.#result = result;
    this.#changed?.();
  }
}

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
