// What the hooks that join, sync or watch have in common: work that runs while a component is mounted.
//
// Fast Refresh runs every effect again and discards what `useMemo` has, whatever their dependencies say. StrictMode runs effects twice. Neither
// is an unmount, so the work outlives both.

import { type DependencyList, useEffect, useMemo, useRef, useSyncExternalStore } from "react";

/** Begins the work, and returns what ends it. `show` gives the component a result, and calls `shown` when the effects of its render run. */
export type Start<R> = (show: (result: R, shown?: () => void) => void) => () => void;

/**
 * Returns the newest result of the work, or `waiting`. The work starts over when `deps` change. After a refresh it also does if it has failed,
 * or if `source` is another one.
 */
export function useWork<R>(waiting: R, start: Start<R> | null, deps: DependencyList, source?: unknown): R {
  const mounted = useRef<{ work: Work<R>; keys: unknown[] }>(undefined);
  const current = useMemo(() => {
    const [before, keys] = [mounted.current, [source, ...deps]];
    const isSame = before?.keys.length === keys.length && keys.every((key, at) => Object.is(key, before.keys[at]));
    return isSame && !(before.work.now() as { error?: unknown } | undefined)?.error ? before : { work: new Work(waiting, start), keys };
    // biome-ignore lint/correctness/useExhaustiveDependencies: as for `useEffect`, the caller's `deps` say when `start` is another one.
  }, deps);
  const { work } = current;
  const result = useSyncExternalStore(work.subscribe, work.now, work.now);
  useEffect(() => {
    mounted.current = current;
    current.work.committed(result);
  }, [current, result]);
  return result;
}

/** The work as a store. It runs while React is subscribed. */
class Work<R> {
  #result: R;
  #changed: (() => void) | null = null;
  #stop: (() => void) | undefined;
  #shown: (() => void)[] = [];

  constructor(
    private readonly waiting: R,
    private readonly start: Start<R> | null,
  ) {
    this.#result = waiting;
  }

  readonly now = (): R => this.#result;

  readonly subscribe = (changed: () => void): (() => void) => {
    this.#listen(changed);
    return () => this.#listen(null);
  };

  /** React has committed this result, and runs the effects of that commit. */
  committed(result: R): void {
    if (result === this.#result) for (const shown of this.#shown.splice(0)) shown();
  }

  #listen(changed: (() => void) | null): void {
    this.#changed = changed;
    // StrictMode and a refresh unsubscribe and subscribe again in one go, so only the state after that counts.
    queueMicrotask(() => {
      if (this.#changed) this.#stop ??= this.start?.(this.#show);
      else {
        this.#stop?.();
        this.#stop = undefined;
        this.#result = this.waiting;
        this.committed(this.waiting);
      }
    });
  }

  readonly #show = (result: R, shown?: () => void): void => {
    this.#result = result;
    if (shown) this.#shown.push(shown);
    this.#changed?.();
  };
}
