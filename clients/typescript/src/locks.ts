// Mutual exclusion: within a page by chaining promises, and between windows by Web Locks where the platform has them.

import { IGNORE } from "./signals.js";

// A page that is loaded again may have to wait for the one before to let go.
export const RELEASE_MS = 1000;
const ASK_EVERY_MS = 20;

/** Runs tasks that have the same key one at a time, in order. */
export class Turns {
  readonly #last = new Map<unknown, Promise<unknown>>();

  take<T>(key: unknown, work: () => Promise<T>): Promise<T> {
    const result = (this.#last.get(key) ?? Promise.resolve()).then(work);
    const last: Promise<unknown> = result.catch(IGNORE).then(() => this.#last.get(key) === last && this.#last.delete(key));
    this.#last.set(key, last);
    return result;
  }
}

/**
 * Acquires a Web Lock and returns the function that releases it, or null if another window still holds it after `ms`. If Web Locks are
 * unavailable or forbidden to the page, the call succeeds at once.
 */
export async function lock(name: string, ms: number): Promise<(() => void) | null> {
  // Only the browser may say that the lock is held. A timer that races a request wins whenever the page is blocked.
  for (const lastAt = performance.now() + ms; ; await new Promise((resolve) => setTimeout(resolve, ASK_EVERY_MS))) {
    const isLast = performance.now() >= lastAt;
    const release = await tryLock(name);
    if (release || isLast) return release;
  }
}

function tryLock(name: string): Promise<(() => void) | null> {
  return new Promise((resolve) => {
    const locks = globalThis.navigator?.locks;
    if (!locks) return resolve(IGNORE);
    locks.request(name, { ifAvailable: true }, (held) => (held ? new Promise<void>(resolve) : resolve(null))).catch(() => resolve(IGNORE));
  });
}

const claims = new Map<string, { users: number; release: ReturnType<typeof lock> }>();

/**
 * One client's reference to a Web Lock that its window holds. The lock is reference-counted, because under React's StrictMode one window
 * has two clients of the same player.
 */
export class Claim {
  #name = "";

  /** Acquires the lock `name`, and releases the one held before. Returns false if another window holds it. */
  async take(name: string): Promise<boolean> {
    const claim = claims.get(name) ?? { users: 0, release: lock(name, RELEASE_MS) };
    if (name !== this.#name) {
      this.release();
      this.#name = name;
      claim.users += 1;
      claims.set(name, claim);
    }
    if (await claim.release) return true;
    if (claims.get(name) === claim && name === this.#name) this.release();
    return false;
  }

  release(): void {
    const claim = claims.get(this.#name);
    if (claim && --claim.users === 0) {
      claims.delete(this.#name);
      void claim.release.then((release) => release?.());
    }
    this.#name = "";
  }
}
