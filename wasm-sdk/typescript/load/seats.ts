// Tracks one bot's seats: the matches that it is in, and how long it has waited for a seat.

import type { Match, Rookery } from "../../../clients/typescript/src/index.ts";
import type { WithReceiver } from "../../../clients/typescript/src/port.ts";
import type { Owner } from "./owners.ts";
import { WAIT_MS } from "./settings.ts";
import { tally } from "./tally.ts";

const NEVER = new Promise<never>(() => {});

export class Seats {
  readonly matches = new Set<Match>();
  /** The number of pending calls that wait for a seat, and of those that wait in a matchmaking queue. */
  readonly calls = { seat: 0, queue: 0 };
  /** Whether the bot has ever asked for a seat. `hasQueued` is whether it has ever joined a matchmaking queue. */
  hasAsked = false;
  hasQueued = false;
  #wasSeated = false;
  /** When the bot began to ask for its next seat. A refusal or an expired ticket does not end the wait. */
  #askedAt: number | undefined;

  /** Wraps the client's methods that join a match, to track the bot's seats. `seated` is called with each match that the bot joins. */
  constructor(game: Rookery, owner: Owner, seated: (match: Match) => void) {
    for (const name of ["quick", "join", "enter", "queue"] as const) {
      const join = game[name] as (...values: unknown[]) => Promise<Match>;
      const kind = name === "queue" ? "queue" : "seat";
      const watched = async (...values: unknown[]) => {
        this.#ask();
        this.calls[kind]++;
        // A stopped bot that tries again in a loop must not spin.
        const match = await join(...values).finally(() => (owner.isStopped ? NEVER : this.calls[kind]--));
        if (this.#sit(match)) seated(match);
        return match;
      };
      Object.assign(game, { [name]: watched });
    }
    const { request } = game;
    game.request = (type, fields, signal) => {
      if (type === "queue.join" || type === "match.create") this.#ask();
      this.hasQueued ||= type === "queue.join";
      return request(type, fields, signal);
    };
  }

  get isSeated(): boolean {
    for (const match of this.matches) if (!match.isOver) return true;
    return false;
  }

  /** Whether the bot has waited for a seat for longer than it may. */
  get isOverdue(): boolean {
    return this.#askedAt !== undefined && !this.isSeated && performance.now() - this.#askedAt > WAIT_MS;
  }

  /** Whether the bot waits for its first seat, and may still get it in time. */
  get isArriving(): boolean {
    return this.hasAsked && !this.#wasSeated && !this.isOverdue;
  }

  #ask(): void {
    this.hasAsked = true;
    this.#askedAt ??= performance.now();
  }

  /** Records the bot's seat in `match`. Returns whether the match is new: `queue` and the `join` it calls both return the same one. */
  #sit(match: Match): boolean {
    [this.#wasSeated, this.#askedAt] = [true, undefined];
    if (this.matches.has(match)) return false;
    this.matches.add(match);
    const release = () => {
      this.matches.delete(match);
      // The time in this seat was no wait for the next.
      this.#askedAt = this.calls.seat + this.calls.queue > 0 ? performance.now() : undefined;
    };
    for (const name of ["left", "over"] as const) match.on(name, release);
    match.on("moved", () => note(match));
    note(match);
    return true;
  }
}

function note({ module, players, isSynced }: Match): void {
  if (!tally.modules.includes(module)) tally.modules.push(module);
  tally.match_size = Math.max(tally.match_size, [...players.values()].filter(({ role }) => role === "player").length);
  // Sessions ask for synced state once `@rookery/client/state` is loaded.
  tally.is_unsynced = (tally.is_unsynced || isSynced) && !(globalThis as WithReceiver).rookeryReceiver;
}
