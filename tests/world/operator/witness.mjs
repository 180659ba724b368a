// Observes what the operator's tools report during a fault and after a scenario, and determines the real state from players and database
// rows. Each observation is repeated until the judge would accept it, or until a timeout.

import { within } from "../../rig/waiting.mjs";
import { LAG_MS } from "./alarms.mjs";
import { ZONES } from "./game.mjs";
import { isAsleep, isLive, isLost, isParked, title } from "./record.mjs";
import { aftermathIsTold, troubleIsTold } from "./words.mjs";

/** @import { Node } from "../../rig/node.mjs" */
/** @import { Aftermath, Reading, Row, Sighting } from "./record.mjs" */
/** @import { Stage } from "./seed.mjs" */

/**
 * How long the tools have to report a fault. A node that alone cannot write stops being ready after about 20 s, and the slowest alert has
 * a scaled `for` of 12 s.
 */
const TELLING_MS = 60_000;
/** The timeout for the cluster to recover after a scenario. With short timing, the longest lease lasts 20 s. */
const RECOVERY_MS = 120_000;
const ACCOUNTS_MS = 20_000;
const FREEING_MS = 10_000;
const ASK_MS = 3000;
/** The interval between observations of the operator's tools. Each starts two processes. */
const LOOK_EVERY_MS = 1500;

export class Witness {
  /** @type {Set<string>} The receipts of purchases that the database has been found to lack. */
  #gone = new Set();

  /** @param {Stage} stage */
  constructor(stage) {
    this.stage = stage;
  }

  /** @type {(kind: Sighting["kind"], nodes: Node[], from: number) => Promise<void>} A freeze gets one look, if another node can answer. */
  async sight(kind, nodes, from) {
    const { run, cluster, desk } = this.stage;
    /** @type {Sighting | undefined} */
    let last;
    await this.#patiently(kind === "freeze" ? 0 : TELLING_MS, async () => {
      const listed = cluster.nodes.filter(({ isListed }) => isListed);
      // A node that is cut off is asked about through another, as an operator behind a load balancer would.
      const asked = listed.find((node) => !nodes.includes(node)) ?? listed[0];
      if (!asked) return false;
      const look = await desk.look(asked);
      // A node that was stopped or frozen under the command has not answered it.
      if (!asked.isListed) return false;
      const running = nodes.filter(({ isListed }) => isListed || kind === "freeze");
      last = { kind, nodes: running.map(({ name }) => name), from, to: Date.now(), look };
      return running.length > 0 && [...troubleIsTold(run, last)].length === 0;
    });
    if (last) run.sightings.push(last);
  }

  /** @type {(from: number, before: Reading, hasFailedOver: boolean, tell: (what: string) => void) => Promise<Aftermath>} */
  async aftermath(from, before, hasFailedOver, tell) {
    const { run, desk, choose, cluster } = this.stage;
    const { unwell, stuck } = await this.#recovery(RECOVERY_MS);
    /** @type {string[]} */
    let unfreed = [];
    if (stuck.length > 0) {
      tell(`matches do not run: ${stuck.map(title).join(", ")}`);
      if (stuck.some(isParked)) await this.sight("stuck", cluster.nodes, from);
      unfreed = await this.#free(stuck);
      await this.#recovery(TELLING_MS);
    }
    const wellAt = Date.now();
    const accounts = await this.#accounts();
    const gone = await this.#newlyGone();

    /** @type {Aftermath} */
    let aftermath;
    const lostBefore = new Set(before.rows.filter(isLost).map(({ id }) => id));
    await this.#patiently(TELLING_MS, async () => {
      const look = await desk.look(choose());
      const lost = look.reading.rows.filter((row) => isLost(row) && !lostBefore.has(row.id));
      const records = lost.length > 0 ? (await desk.type(choose(), "records")).stdout : "";
      aftermath = { records, from, wellAt, to: Date.now(), unwell, unfreed, lost, gone: hasFailedOver ? gone : [], ...accounts, look };
      return [...aftermathIsTold(run, aftermath)].length === 0;
    });
    const losses = [`${aftermath.lost.length} matches`, `${gone.length} purchases`].filter((count) => !count.startsWith("0 "));
    tell(`${unwell.length > 0 ? "not all play" : "all play"}${losses.length > 0 ? `; lost: ${losses.join(" and ")}` : ""}\n`);
    return aftermath;
  }

  /** @type {(longestMs: number) => Promise<void>} Waits until the alerts are silent, but for those that look back longer than this. */
  async silence(longestMs) {
    const { run, prometheus } = this.stage;
    const isDue = (/** @type {string} */ alert) => run.windows[alert] <= longestMs;
    const isSilent = async () => !(await prometheus.active()).some(isDue);
    await within(longestMs + 2 * LAG_MS, isSilent);
  }

  /** @type {(ms: number, isTold: () => Promise<boolean>) => Promise<void>} */
  async #patiently(ms, isTold) {
    const { run, prometheus } = this.stage;
    for (const deadline = Date.now() + ms; ;) {
      const next = Date.now() + LOOK_EVERY_MS;
      run.firings = await prometheus.firings();
      if ((await isTold()) || Date.now() > deadline) return;
      await within(LOOK_EVERY_MS, () => Date.now() > next);
    }
  }

  /**
   * Waits until every player has an answer to a new input, and every live match has answered a player or an operator's signal.
   * @type {(ms: number) => Promise<{ unwell: string[], stuck: Row[] }>}
   */
  async #recovery(ms) {
    const { run, desk, cluster, players, prometheus, choose } = this.stage;
    const since = Date.now();
    const signalled = new Set();
    let found = { unwell: ["the database cannot be read"], stuck: [] };
    await this.#patiently(ms, async () => {
      const live = (await desk.read()).rows.filter((row) => isLive(row) && !isAsleep(row));
      const isQuiet = (/** @type {Row} */ { id }) => !signalled.has(id) && !run.answers.some((it) => it.match === id && it.sentAt > since);
      const signal = (/** @type {Row} */ { id }) =>
        choose()
          .ask("POST", `matches/${id}/signal`, { data: null }, ASK_MS)
          .then(() => signalled.add(id), Boolean);
      await Promise.all(live.filter((row) => isQuiet(row) && !isParked(row)).map(signal));
      const stuck = live.filter((row) => isQuiet(row) || isParked(row));
      const unwell = [
        ...stuck.map((row) => `${title(row)} does not run; its row is ${isParked(row) ? "parked" : `${row.status} on ${row.owner}`}`),
        ...ZONES.filter((zone) => !live.some(({ name }) => name === zone)).map((zone) => `${zone} has no live row`),
        ...players
          .filter(({ playedAt }) => playedAt < since)
          .map(({ name, lastError }) => `${name} cannot play (${lastError ?? "no error"})`),
      ];
      if (!(await cluster.isSettled().catch(() => false))) unwell.push("the nodes do not all see each other ready");
      if (!(await prometheus.seesAll().catch(() => false))) unwell.push("Prometheus does not reach every node");
      found = { unwell, stuck };
      return unwell.length === 0;
    });
    return found;
  }

  /** @type {(stuck: Row[]) => Promise<string[]>} Tries what the manual offers, and returns the matches that neither run nor have ended. */
  async #free(stuck) {
    const { desk, choose } = this.stage;
    let left = stuck;
    for (const words of [["upgrade", "--force"], ["end"]]) {
      await Promise.all(left.map(({ id }) => desk.type(choose(), "match", ...words, id)));
      left = (await this.#recovery(FREEING_MS)).stuck.filter(({ id }) => stuck.some((row) => row.id === id));
    }
    return left.map(title);
  }

  /** @returns {Promise<Pick<Aftermath, "players" | "accountless">>} A player without an account may be refused, or get it back. */
  async #accounts() {
    const { database, players } = this.stage;
    let found;
    await this.#patiently(ACCOUNTS_MS, async () => {
      const playing = players.filter(({ playedAt }) => playedAt > Date.now() - ACCOUNTS_MS / 2).map(({ id, name }) => ({ id, name }));
      const accounts = new Set((await database.rows("select id from players")).map(({ id }) => id));
      const accountless = playing.filter(({ id }) => !accounts.has(id)).map(({ id, name }) => `${name} (${id})`);
      found = { players: playing.length, accountless };
      return accountless.length === 0;
    });
    return found;
  }

  async #newlyGone() {
    const { database, run } = this.stage;
    const acknowledged = run.purchases.filter(({ receipt }) => !this.#gone.has(receipt));
    const kept = new Set((await database.rows("select reason from ledger")).map(({ reason }) => reason));
    const gone = acknowledged.filter(({ receipt }) => !kept.has(receipt));
    for (const { receipt } of gone) this.#gone.add(receipt);
    return gone;
  }
}
