// Tracks the matches that a session is watching. A node gives a session one view per match, so a new watcher of the same link replaces the
// previous one. Joins and leaves run one at a time, so that a leave never undoes another watcher's join.

import type { Message } from "../frames.js";
import type { Reason } from "../refusal.js";
import { IGNORE } from "../signals.js";
import type { Host } from "./clip_match.js";

export interface Watcher {
  hearClip(clip: Message): void;
  /** Called when the session has a new connection, on which the watcher must join again. */
  reconnected(): void;
  wentOffline(why: Reason): void;
  finish(why: "replaced", result: string): void;
  onStop(end: () => void): void;
}

export class Audiences {
  readonly #host: Host;
  readonly #watchers = new Map<string, Watcher>();
  #last: Promise<unknown> = Promise.resolve();

  constructor(host: Host) {
    this.#host = host;
    host.game.on("push", (push) => {
      if (push.type === "watch.clip") this.#watchers.get(push.link)?.hearClip(push);
      else if (push.type === "watch.left") this.#watchers.get(push.link)?.finish("replaced", "playing");
    });
    host.game.on("link", (state, why) => {
      for (const watcher of Array.from(this.#watchers.values())) {
        if (state === "online") watcher.reconnected();
        else if (why) watcher.wentOffline(why);
      }
    });
  }

  inTurn<R>(work: () => Promise<R> | R): Promise<R> {
    const result = this.#last.then(work);
    this.#last = result.catch(IGNORE);
    return result;
  }

  /** Registers a watcher that the node has admitted. It replaces any previous watcher of the same link. */
  add(link: string, watcher: Watcher): void {
    const before = this.#watchers.get(link);
    if (before === watcher) return;
    before?.finish("replaced", "replaced");
    this.#watchers.set(link, watcher);
    watcher.onStop(() => {
      this.#watchers.delete(link);
      this.#leave(link);
    });
  }

  /** Leaves a match's audience. Retries only after a rate limit, since any other refusal means that the node sends no more clips anyway. */
  #leave(link: string): void {
    this.inTurn(() => (this.#watchers.has(link) ? undefined : this.#host.ask({ type: "watch.leave", match: link }, IGNORE))).catch(
      (error) => error.retryMs && setTimeout(() => this.#leave(link), error.retryMs),
    );
  }
}
