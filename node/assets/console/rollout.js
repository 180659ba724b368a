// Upgrades a module's matches in stages, as `rookery match upgrade --all` does: first one match, then ten times as many in each stage,
// checking all upgraded matches after each. It runs in this browser tab. The cluster keeps no state for it, so it can be stopped, and
// started again for the rest.

import { ApiError, call, path, sleep, withQuery } from "./api.js";

/** How many distinct upgrade warnings are shown. */
const WARNINGS_MAX = 20;
/** How many of the matches that the roll-out did not reach are listed by id. */
const NAMED_MAX = 20;
/** How many matches are upgraded concurrently. This many may fail before the first failure is known. */
const AT_ONCE = 8;
/** How many times the upgrade is attempted for a match that is starting or being moved. */
const TRIES = 10;
const AGAIN_AFTER_MS = 500;

export class Rollout {
  /** @type {"upgrading" | "watching" | "done" | "stopped"} */
  phase = "upgrading";
  total = 0;
  asked = 0;
  /** How many matches ended before their turn to be upgraded. */
  ended = 0;
  /** @type {Map<string, string>} Why each match has failed. */
  failed = new Map();
  /** @type {Map<string, string>} The warnings of the upgrades, each with a match that has logged it. */
  warnings = new Map();
  /** @type {Set<string>} Matches that got the version, and have not failed since. */
  upgraded = new Set();
  /** How many matches are still on another version at the end according to the database, without having failed or ended. */
  behind = 0;
  /** @type {Api.Left[]} The first of them. */
  unreached = [];
  /** How many sleeping matches will be upgraded when they wake. */
  sleeping = 0;
  /** @type {Set<string>} */
  #over = new Set();
  /** @type {unknown} The error that ended it. */
  error;
  /** @type {Map<string, number>} Upgraded matches that still run, each with an event from before its upgrade. */
  #watched = new Map();
  #isCancelled = false;
  #options;

  /**
   * @param {{ name: string, version: string, digest: string }} target
   * @param {{ waitMs: number, failuresMax: number, onChange: () => void }} options
   */
  constructor(target, options) {
    this.target = target;
    this.#options = options;
  }

  get isRunning() {
    return this.phase === "upgrading" || this.phase === "watching";
  }

  /** Cancels the roll-out: no further match is upgraded. Those already upgraded are still checked. */
  cancel() {
    this.#isCancelled = true;
  }

  async run() {
    try {
      await this.#stages();
    } catch (error) {
      this.error = error;
    }
    this.#enter(
      this.error || this.asked < this.total || this.behind > 0 || this.failed.size > this.#options.failuresMax ? "stopped" : "done",
    );
  }

  get #mustStop() {
    return this.#isCancelled || this.failed.size > this.#options.failuresMax;
  }

  /** @param {Rollout["phase"]} phase */
  #enter(phase) {
    this.phase = phase;
    this.#options.onChange();
  }

  /**
   * Upgrades the running matches in stages, and then, once the version has proved to work, schedules the upgrade of sleeping ones. A
   * second round catches matches that woke in between.
   */
  async #stages() {
    /** @type {Api.Match[]} */
    const behind = [];
    for (let round = 0; round < 2 && !this.#mustStop; round++) {
      await this.#round(behind);
      const order = { module: this.target.name, to: this.target.digest };
      if (!this.#mustStop) this.#note(await call("POST", "sleeping/upgrade", { json: order }));
    }
  }

  /** @param {Api.Ordered} ordered What the rows say. */
  #note({ matches, behind, left = [] }) {
    const open = left.filter(({ match }) => !this.failed.has(match) && !this.#over.has(match));
    this.sleeping = matches;
    this.behind = behind - left.length + open.length;
    this.unreached = open.slice(0, NAMED_MAX);
  }

  /** @param {Api.Match[]} behind The matches of earlier rounds, to which this one adds. */
  async #round(behind) {
    const known = new Set(behind.map((view) => view.match));
    const reached = (await this.#live()).filter(({ status, waits }) => status !== "parked" && waits !== "owner");
    const found = reached.filter(({ match, digest }) => digest !== this.target.digest && !known.has(match));
    // The first stages risk the fewest players, but need some: a match without any shows little.
    found.sort((one, other) => Number(one.players === 0) - Number(other.players === 0) || one.players - other.players);
    for (const view of found) behind.push(view);
    this.total = behind.length;
    for (let length = 1; this.asked < this.total && !this.#mustStop; length *= 10) {
      const end = Math.min(this.total, this.asked + length);
      while (this.asked < end && !this.#mustStop) {
        this.#enter("upgrading");
        const group = behind.slice(this.asked, Math.min(end, this.asked + AT_ONCE));
        await Promise.all(group.map((match) => this.#upgrade(match)));
        this.asked += group.length;
      }
      this.#enter("watching");
      for (const until = Date.now() + this.#options.waitMs; Date.now() < until && !this.#mustStop;) await sleep(100);
      await this.#check();
    }
  }

  async #live() {
    const all = [];
    let cursor;
    do {
      /** @type {Api.MatchPage} */
      const page = await call("GET", withQuery("matches", { module: this.target.name, sleeping: "none", limit: 1000, cursor }));
      all.push(...page.matches);
      cursor = page.cursor;
    } while (cursor);
    return all;
  }

  /**
   * @param {Api.Match} match
   * @returns {Promise<void>}
   */
  async #upgrade(match, tries = TRIES) {
    const id = match.match;
    try {
      /** @type {Api.Warned} */
      const { warnings = [] } = await call("POST", path`matches/${id}/upgrade`, { json: { to: this.target.digest } });
      for (const warning of warnings) if (this.warnings.size < WARNINGS_MAX) this.warnings.set(warning, id);
      this.upgraded.add(id);
      this.#watched.set(id, match.usage?.events ?? 0);
    } catch (error) {
      if (!(error instanceof ApiError) || ["unreachable", "unauthenticated", "forbidden"].includes(error.code)) throw error;
      if (error.code === "unavailable" && tries > 1) return sleep(AGAIN_AFTER_MS).then(() => this.#upgrade(match, tries - 1));
      if (error.code === "match.closed" || (await viewOf(id)).status === "ended") this.ended = this.#over.add(id).size;
      else this.failed.set(id, [error.message, error.details.reason].filter(Boolean).join(": "));
    }
  }

  /** Finds the matches that have failed since their upgrade. */
  async #check() {
    const live = new Map((await this.#live()).map((match) => [match.match, match]));
    for (const [id, event] of this.#watched) {
      const match = live.get(id) ?? (await viewOf(id));
      const why = faultOf(match, this.target.digest, event);
      if (why || match.record) this.#watched.delete(id);
      if (!why) continue;
      this.failed.set(id, why);
      this.upgraded.delete(id);
    }
  }
}

/** @type {(id: string) => Promise<Api.Match>} */
const viewOf = (id) => call("GET", path`matches/${id}`);

/**
 * Returns what has gone wrong with a match on the version `digest` since the event `afterEvent`.
 * @param {Api.Match} match
 * @param {string} digest
 * @param {number} afterEvent
 */
function faultOf({ failures, upgrade, status, reason }, digest, afterEvent) {
  const failure = failures?.findLast((failure) => failure.digest === digest && failure.event > afterEvent);
  const faults = [
    failure && `${failure.call} failed: ${failure.message}`,
    upgrade?.state === "returned" && "it has returned to its old version",
    upgrade?.state === "stuck" && `it could not return to its old version: ${upgrade.why}`,
    status === "failed" && `it has failed for good: ${reason}`,
  ];
  return faults.filter(Boolean).join("; ");
}
