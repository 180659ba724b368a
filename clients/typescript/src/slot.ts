// Numbers the open clients of one server in a browser, so that each can be another player. A client holds its number by a Web Lock, which
// the browser frees however the tab ends. A tab remembers its number, and so stays the same player when it is loaded again.

import { lock, RELEASE_MS, Turns } from "./locks.js";

// How long a new tab waits for the first slot, whose tab may just have been closed.
const CLOSE_MS = 200;

/** The slots that the clients of this page hold. It tells them apart also where there are no Web Locks. */
const taken = new Set<string>();
const turns = new Turns();

export class Slot {
  /** The slot that this client holds, or asks for first. They count from 1. */
  number: number;
  #isWanted = false;
  #release: (() => void) | undefined;

  /** `tab` is the tab's `sessionStorage`. */
  constructor(
    private readonly name: string,
    private readonly tab: Storage | undefined,
  ) {
    this.number = Number(tab?.getItem(name)) || 1;
  }

  /** Takes the slot that this client or its tab had last, or else the lowest that is free. */
  take(): Promise<void> {
    this.#isWanted = true;
    return turns.take(this.name, async () => {
      if (this.#release) return;
      let isHeld = await this.#hold(this.number, this.tab?.getItem(this.name) ? RELEASE_MS : CLOSE_MS);
      for (let number = 1; !isHeld; number++) isHeld = await this.#hold(number, 0);
      try {
        if (taken.size === 1) this.tab?.setItem(this.name, String(this.number));
      } catch {
        // After a reload the tab takes the lowest slot that is free.
      }
      if (!this.#isWanted) this.release();
    });
  }

  release(): void {
    this.#isWanted = false;
    this.#release?.();
    this.#release = undefined;
  }

  async #hold(number: number, waitMs: number): Promise<boolean> {
    const name = `${this.name} ${number}`;
    const unlock = !taken.has(name) && (await lock(name, waitMs));
    if (!unlock) return false;
    taken.add(name);
    this.number = number;
    this.#release = () => {
      taken.delete(name);
      unlock();
    };
    return true;
  }
}
