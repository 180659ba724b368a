// Records the requests and answers of the players and the operator, and the disruptions at the time. It checks nothing: judge.mjs does.

import { inTime, sleep } from "../rig/waiting.mjs";

/** The timeout of a recorded request. It is longer than the client's own 40 s. */
const ANSWER_MS = 60_000;
/** The error codes that docs/reference/operating.md tells a client to retry during a drain. */
const REPEATED = ["draining", "unavailable"];

export class Record {
  /** All recorded requests, as `{ kind, from, to, error?, message? }`, with times in milliseconds since the start. */
  requests = [];
  /** The run's phases and disruptions, as `{ what, from, to }`. */
  spans = [];
  /**
   * What the players saw of each match, by id: `{ wins, isUnsure, losses }`. `wins` counts rounds by player, and `isUnsure` marks them
   * uncertain after a reset or an abandoned round. `losses` lists signs that the match was lost.
   */
  matches = {};
  /** All attempted purchases, as `{ player, reason, price, answer }`. The answer is `bought`, `refused` or `unknown`. */
  purchases = [];
  /** The gold that the operator has credited to players, as `{ player, amount }`. */
  credits = [];
  /** The players whose accounts were created during the run. */
  newcomers = [];
  /** The players that the operator erases, by id: `{ gold, isDone }`, where `gold` is what fill.sql gave them. */
  erased = {};
  /** The faults that the actors themselves have noticed, as `{ check, text }`. */
  faults = [];
  #began = performance.now();

  now() {
    return performance.now() - this.#began;
  }

  rounds() {
    return Object.values(this.matches).reduce((sum, { wins }) => Object.values(wins).reduce((a, b) => a + b, sum), 0);
  }

  async during(what, work) {
    const span = { what, from: this.now(), to: Number.POSITIVE_INFINITY };
    this.spans.push(span);
    try {
      return await work();
    } finally {
      span.to = this.now();
    }
  }

  /** Runs a request, and records its times and outcome. An error that it throws is marked with `isNoted`. */
  async request(kind, work) {
    const request = { kind, from: this.now() };
    const meetsDrain = () => this.spans.some(({ what, to }) => what === "drain" && to > request.from);
    const repeating = async () => {
      for (;;) {
        try {
          return await work();
        } catch (error) {
          if (request.to || !REPEATED.includes(error.code) || !meetsDrain()) throw error;
          await sleep(error.retryMs ?? 100);
        }
      }
    };
    try {
      return await inTime(ANSWER_MS, repeating());
    } catch (error) {
      Object.assign(request, { error: String(error.code ?? error.name), message: error.message });
      throw Object.assign(error, { isNoted: true });
    } finally {
      request.to = this.now();
      this.requests.push(request);
    }
  }

  /**
   * Runs one task of an actor, which ends at its first failed request, and returns whether it succeeded. Any other exception fails the
   * run.
   */
  async errand(work) {
    try {
      await work();
      return true;
    } catch (error) {
      if (!error.isNoted) this.faults.push({ check: "run", text: error.stack });
      return false;
    }
  }
}
