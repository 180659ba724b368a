// Times the bots' requests and inputs, and counts them by kind, so that frequent quick ones do not hide a rare slow one.
//
// A measurement includes every request that was in flight during it, even if the answer arrives after its end.

import { type Rookery, RookeryError } from "../../../clients/typescript/src/index.ts";
import { countAnswer } from "./faults.ts";
import type { Owner } from "./owners.ts";
import { SLOW_MS } from "./settings.ts";
import { countsOf, tally } from "./tally.ts";

export const INPUT = "match.send";
const PING = "session.ping";

/** At the end of a measurement, a request of this age counts as unanswered. */
const PATIENCE_MS = Math.min(Math.max(SLOW_MS, 5000), 60_000);

/** The client's methods that send a request, each with a function that names the request's kind. All other methods call these. */
const METHODS: Partial<Record<keyof Rookery, (...values: unknown[]) => string>> = {
  request: (type) => `${type}`,
  call: (module, name) => `function.call ${module}.${name}`,
  quick: () => "match.quick",
  join: () => "match.join",
  enter: () => "world.enter",
  channel: () => "channel.join",
};

const open = new Set<TimedRequest>();
/** The requests that were in flight when a measurement ended, and that it still waits for. Undefined at all other times. */
let awaited: Set<TimedRequest> | undefined;

export class TimedRequest {
  readonly kind: string;
  readonly #owner: Owner;
  readonly #dueAt: number;

  /** Starts timing a request. `graceMs` is subtracted from its latency, for example for the wait until the next tick. */
  constructor(owner: Owner, kind: string, graceMs = 0) {
    this.kind = kind;
    this.#owner = owner;
    this.#dueAt = performance.now() + graceMs;
    open.add(this);
  }

  get ageMs(): number {
    return performance.now() - this.#dueAt;
  }

  /** Counts the request, with its error if it has one. */
  end(error?: unknown): void {
    open.delete(this);
    if ((awaited && !awaited.delete(this)) || this.#owner.isStopped) return;
    const counts = countsOf(this.kind);
    const ms = this.ageMs;
    counts.count += 1;
    if (ms > SLOW_MS) counts.slow += 1;
    if (error !== undefined && countAnswer(error) === "failure") counts.failed += 1;
    if (this.kind === INPUT || this.kind === PING) tally.answers.add(ms);
  }
}

/** Times all requests of the client, whether or not the bot catches their errors. */
export function timeRequests(game: Rookery, owner: Owner): void {
  for (const [name, kindOf] of Object.entries(METHODS)) {
    const ask = game[name as keyof Rookery] as (...values: unknown[]) => Promise<unknown>;
    const timed = async (...values: unknown[]) => {
      const request = new TimedRequest(owner, kindOf(...values));
      try {
        const answer = await ask(...values);
        request.end();
        return answer;
      } catch (error) {
        // `AbortSignal.timeout` rejects with this.
        const hasTimedOut = error instanceof Error && error.name === "TimeoutError";
        request.end(hasTimedOut ? new RookeryError({ code: "timeout", message: "the bot stopped waiting", details: {} }) : error);
        throw error;
      }
    };
    Object.assign(game, { [name]: timed });
  }
}

/** Begins or ends the closing phase of a measurement, during which only the requests sent before the measurement's end are counted. */
export function setClosing(isClosing: boolean): void {
  awaited = isClosing ? (awaited ?? new Set(open)) : undefined;
}

/** For a measurement that has just ended, returns how many of its requests may still be answered, and how many of each kind are overdue. */
export function outstanding(): { awaited: number; unanswered: Record<string, number> } {
  const found = { awaited: 0, unanswered: {} as Record<string, number> };
  for (const { kind, ageMs } of awaited ?? []) {
    if (ageMs < PATIENCE_MS) found.awaited += 1;
    else found.unanswered[kind] = (found.unanswered[kind] ?? 0) + 1;
  }
  return found;
}
