// The audiences that a session is in. A node gives a session one view of a match, so the newest watcher of a link replaces the one before.
// Joins and leaves take turns, so that a leave never undoes the join of another watcher.

import type { Message } from "../frames.js";
import type { Reason } from "../refusal.js";
import { IGNORE } from "../signals.js";
import type { Host } from "./clip_match.js";

export interface Watcher {
  hearClip(clip: Message): void;
  /** The session has a new connection, which watches nothing. */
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

  /** The node has let this watcher in. */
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

  /** Any refusal but a rate means that the node sends no more clips anyway. */
  #leave(link: string): void {
    this.inTurn(() => (this.#watchers.has(link) ? undefined : this.#host.ask({ type: "watch.leave", match: link }, IGNORE))).catch(
      (error) => error.retryMs && setTimeout(() => this.#leave(link), error.retryMs),
    );
  }
}
