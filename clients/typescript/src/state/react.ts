// React hooks for synced state. They return immutable snapshots in which unchanged parts keep their identity, so `memo` and dependency
// lists work.

import { useCallback, useMemo, useRef, useSyncExternalStore } from "react";
import type { Match, MatchTypes } from "../match.js";
import { sync } from "../state.js";
import { type Start, useWork } from "../use_work.js";
import type { AnyState, Key, KeyOf, NameOf, RowOf, Schema } from "./types.js";
import { readPath, snapshot } from "./values.js";
import type { World } from "./world.js";

/** The result of `useWorld`. Both fields are undefined until the first view. */
export interface WorldResult<V, Input> {
  world: World<V, Input> | undefined;
  error: Error | undefined;
}

const WAITING = { world: undefined, error: undefined };
const whole = (state: unknown): unknown => state;

/**
 * Follows a match's synced state while the component is mounted. Without a match it waits for one. Match handlers that effects attach in
 * the first render with `world` also receive the earlier events.
 */
export function useWorld<V = AnyState, T extends MatchTypes = AnyState>(
  match: Match<T> | null | undefined,
  schema?: Schema<V>,
): WorldResult<V, T["input"]> {
  const start: Start<WorldResult<V, T["input"]>> = (show) => {
    const abort = new AbortController();
    const synced = sync(match as Match<T>, schema, { signal: abort.signal });
    synced.then(
      (world) => abort.signal.aborted || show({ world, error: undefined }, match?.hold()),
      (error) => abort.signal.aborted || show({ world: undefined, error }),
    );
    return () => {
      abort.abort();
      synced.then((world) => world.close()).catch(() => {});
    };
  };
  // The schema is no dependency: one that is made anew for each render must not start over.
  return useWork(WAITING, match ? start : null, [match], schema);
}

/** The state, or what `select` picks or computes from it. The component renders again only when that has changed. */
export function useSynced<V>(world: World<V, never>): V;
export function useSynced<V, S>(world: World<V, never>, select: (state: V) => S): S;
export function useSynced<V>(world: World<V, never> | undefined): V | undefined;
export function useSynced<V, S>(world: World<V, never> | undefined, select: (state: V) => S): S | undefined;
export function useSynced<V>(world: World<V, never> | undefined, select: (state: V) => unknown = whole): unknown {
  const last = useRef<unknown>(undefined);
  const subscribe = useCallback((changed: () => void) => world?.subscribe(changed) ?? (() => {}), [world]);
  const now = useMemo(() => {
    let version: number | undefined;
    let selection: unknown;
    return () => {
      if (world && version !== world.version) {
        selection = last.current = snapshot(select(world.state), last.current);
        version = world.version;
      }
      return selection;
    };
  }, [world, select]);
  return useSyncExternalStore(subscribe, now, now);
}

/** One row of a top-level map or list, or a member of a set, or undefined while there is none. */
export function useRow<V, Name extends NameOf<V>>(
  world: World<V, never> | undefined,
  table: Name,
  key: KeyOf<V, Name>,
): RowOf<V, Name> | undefined {
  const select = useCallback(
    (state: V) => {
      const rows = readPath(state, table.split("."));
      if (rows instanceof Set) return rows.has(key) ? key : undefined;
      return rows instanceof Map ? rows.get(key as Key) : Array.isArray(rows) ? rows[key as number] : undefined;
    },
    [table, key],
  );
  return useSynced(world, select);
}
