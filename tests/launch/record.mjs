// What the players and the operator have asked and heard, and what was going on meanwhile. It judges nothing: judge.mjs does.

import { inTime, sleep } from "../rig/waiting.mjs";

/** Longer than the client's own 40 s. */
const ANSWER_MS = 60_000;
/** What docs/reference/operating.md tells a client to repeat during a drain. */
const REPEATED = ["draining", "unavailable"];

export class Record {
  /** `{ kind, from, to, error?, message? }`, with times in milliseconds since the start. */
  requests = [];
  /** `{ what, from, to }` */
  spans = [];
  /** By id: `{ wins, isUnsure, losses }`. `wins` is by player. After a reset or an abandoned round they are unsure. */
  matches = {};
  /** `{ player, reason, price, answer }`. The answer is `bought`, `refused` or `unknown`. */
  purchases = [];
  /** `{ player, amount }`, by the operator. */
  credits = [];
  /** The players whose accounts were opened. */
  newcomers = [];
  /** By id: `{ gold, isDone }`, where `gold` is what fill.sql gave them. */
  erased = {};
  /** `{ check, text }`: what an actor has seen to be wrong. */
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

  /** Notes a request with its time. An error that it throws has `isNoted`. */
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

  /** Runs an actor's errand, which ends at its first failed request. Any other exception fails the run. */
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
