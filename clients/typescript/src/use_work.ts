// Runs asynchronous work while a React component is mounted. It is the shared base of the hooks that join, sync or watch.
//
// Fast Refresh runs every effect again and discards what `useMemo` has, whatever their dependencies say. StrictMode runs effects twice.
// Neither is an unmount, so the work outlives both.

import { type DependencyList, useEffect, useMemo, useRef, useSyncExternalStore } from "react";

/**
 * Starts the work, and returns a function that stops it. The work passes each result to the component with `show`. The optional `shown` is
 * called when the effects of the render with that result run.
 */
export type Start<R> = (show: (result: R, shown?: () => void) => void) => () => void;

/**
 * Runs `start` while the component is mounted, and returns its newest result, or `waiting` before the first. The work restarts when `deps`
 * change. After a Fast Refresh it also restarts if it has failed or if `source` has changed.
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

/** Wraps the work as an external store for React. The work runs while React is subscribed. */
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

  /** Runs the pending `shown` callbacks if `result` is current. Called from an effect, once React has committed that result's render. */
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
