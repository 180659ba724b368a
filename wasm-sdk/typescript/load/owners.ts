// Gives each timer an owner, so that a bot's timers are cleared when it stops, as happens when its iframe closes in `rookery dev`.
//
// The owner is the bot whose callback began the current turn of the event loop. Promises continue within that turn, so they need no
// tracking; AsyncLocalStorage would slow each of them down.

import { fetchOrRead } from "./files.ts";

export interface Owner {
  readonly timers: Set<NodeJS.Timeout>;
  readonly isStopped: boolean;
}

type Callback = (...values: unknown[]) => void;

/** The original timer functions, for timers that belong to no bot. */
export const unowned = { setTimeout, setInterval, clearTimeout };

/** The bots whose files are being imported, by the URL of their folder. */
export const importing = new Map<string, Owner>();

const FRAME_MS = 1000 / 60;

let current: Owner | undefined;

export function enter(owner: Owner | undefined): void {
  current = owner;
}

/** Resolves in a new turn of the event loop, with `owner` as the current owner of new timers. */
export function turnOf(owner: Owner | undefined): Promise<void> {
  return new Promise((resolve) => setImmediate(() => resolve(enter(owner))));
}

/**
 * Makes the bot that is importing `file` the current owner of new timers. A bot's first file calls this, so that the top-level code of its
 * other files runs as that bot.
 */
export function enterFolder(file: string): void {
  enter(importing.get(new URL(".", file).href));
}

/** Replaces the global timer functions with ones that track their owner, and adds browser globals that a page's bot may expect. */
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
