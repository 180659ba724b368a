// Cumulative statistics of this process's bots since it started. `node/load/src/game/crowd.rs` reads them, and computes the differences.

/** The upper bounds of the histogram's buckets, in seconds. */
const BOUNDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.15, 0.25, 0.5, 1, 2.5, 5];

export class Histogram {
  readonly #counts = new Array<number>(BOUNDS.length + 1).fill(0);

  add(ms: number): void {
    let at = 0;
    while (at < BOUNDS.length && ms > 1000 * BOUNDS[at]) at++;
    this.#counts[at] += 1;
  }

  /** Serializes the histogram with cumulative buckets, as in Prometheus. */
  toJSON() {
    let count = 0;
    const buckets = BOUNDS.map((bound, at) => {
      count += this.#counts[at];
      return [bound, count];
    });
    return { buckets, count: count + this.#counts[BOUNDS.length] };
  }
}

/** For each error code, how often it occurred and its latest message. */
type Errors = Record<string, { count: number; message: string }>;

/** How many requests of a kind have ended, and how many of them failed or took longer than `--slow`. */
type Counts = { count: number; failed: number; slow: number };

export const tally = {
  requests: {} as Record<string, Counts>,
  /** The modules whose matches bots have joined. `match_size` is the most players that one of those matches had. */
  modules: [] as string[],
  match_size: 0,
  /** Whether bots get synced state as published values, because they do not call `sync`. */
  is_unsynced: false,
  /** The time until an input or a ping was answered. */
  answers: new Histogram(),
  /** How late this process runs its timers. */
  lag: new Histogram(),
  bytes_in: 0,
  bytes_out: 0,
  /** Sockets that a node or the network has closed. */
  closed: 0,
  /** Requests that the cluster or the module could not serve. */
  failures: {} as Errors,
  /** Requests that the game refused. */
  refusals: {} as Errors,
  /** Sockets that could not be opened, because this machine ran out of file descriptors or ports. */
  shortages: {} as Errors,
  /** How often a sign-in had to wait for the node's rate limit. */
  throttled: 0,
  /** The message of the fatal error that ends the run, or null. */
  fault: null as string | null,
};

export function count(errors: Errors, { code, message }: { code: string; message: string }): void {
  errors[code] = { count: (errors[code]?.count ?? 0) + 1, message };
}

export function countsOf(kind: string): Counts {
  tally.requests[kind] ??= { count: 0, failed: 0, slow: 0 };
  return tally.requests[kind];
}

export function fail(fault: string): void {
  tally.fault ??= fault;
}

/** Counts a socket error if this machine ran out of file descriptors or ports, and returns whether that was the cause. */
export function countShortage({ code = "", message }: NodeJS.ErrnoException): boolean {
  const isShortage = ["EMFILE", "ENFILE", "EADDRNOTAVAIL"].includes(code);
  if (isShortage) count(tally.shortages, { code, message });
  return isShortage;
}
