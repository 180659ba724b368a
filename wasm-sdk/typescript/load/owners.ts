// Gives each timer an owner, so that a bot's timers end with it, as they do with its frame in `rookery dev`.
//
// The owner is the bot whose callback began the current turn of the event loop. Promises continue within that turn, so they need no
// tracking; AsyncLocalStorage would slow each of them down.

import { fetchOrRead } from "./files.ts";

export interface Owner {
  readonly timers: Set<NodeJS.Timeout>;
  readonly isStopped: boolean;
}

type Callback = (...values: unknown[]) => void;

/** Timers that belong to nobody. */
export const unowned = { setTimeout, setInterval, clearTimeout };

/** The bots whose files are being imported, by the URL of their folder. */
export const importing = new Map<string, Owner>();

const FRAME_MS = 1000 / 60;

let current: Owner | undefined;

export function enter(owner: Owner | undefined): void {
  current = owner;
}

/** Resolves in a turn of its own, which belongs to `owner`. */
export function turnOf(owner: Owner | undefined): Promise<void> {
  return new Promise((resolve) => setImmediate(() => resolve(enter(owner))));
}

/** The first of a bot's files calls this, so that the top level of the others runs as that bot. */
export function enterFolder(file: string): void {
  enter(importing.get(new URL(".", file).href));
}

/** Replaces the global timers, and adds what a bot that was written for a page may expect of them. */
export function ownTimers(): void {
  const owned =
    (start: (callback: () => void, ms?: number) => NodeJS.Timeout, isOnce: boolean) =>
    (callback: Callback, ms?: number, ...values: unknown[]) => {
      const owner = current;
      const timer = start(() => {
        if (isOnce) owner?.timers.delete(timer);
        current = owner;
        callback(...values);
      }, ms);
      if (owner?.isStopped) unowned.clearTimeout(timer);
      else owner?.timers.add(timer);
      return timer;
    };
  const clear = (timer: NodeJS.Timeout) => {
    current?.timers.delete(timer);
    unowned.clearTimeout(timer);
  };
  // Those of Node.js would be shared by all bots of the process.
  for (const name of ["localStorage", "sessionStorage"]) Reflect.deleteProperty(globalThis, name);
  Object.assign(globalThis, {
    window: globalThis,
    self: globalThis,
    setTimeout: owned(unowned.setTimeout, true),
    setInterval: owned(unowned.setInterval, false),
    clearTimeout: clear,
    clearInterval: clear,
    requestAnimationFrame: (draw: Callback) => setTimeout(() => draw(performance.now()), FRAME_MS),
    cancelAnimationFrame: clear,
    fetch(...request: Parameters<typeof fetch>) {
      const owner = current;
      current = undefined;
      const response = fetchOrRead(...request).finally(() => turnOf(owner));
      current = owner;
      return response;
    },
  });
}
