// Finds false alarms: alerts and `/readyz` failures that no injected fault or operator action explains. It is pure, and yields `[check,
// text]`.

/** @import { Act, Firing, Probe, Run } from "./record.mjs" */
/** @typedef {{ kind: string, node?: string, from: number, to: number }} Cause */

/** How late an alert may follow its cause. Gauges lag by some seconds, and a scrape and a rule evaluation come after that. */
export const LAG_MS = 10_000;
/** A stall or delay of at least this length may explain an alert, because a scrape times out after a second. */
export const SLOW_MS = 900;
/** A node's timeout for an operation on PostgreSQL. */
export const TIME_OUT_MS = 3000;

const SILENCE = ["stop", "freeze", "stall"];
const DATABASE = ["outage", "cut", "failover", "time-out"];
const ANY_TROUBLE = [...SILENCE, ...DATABASE, "restore", "no room"];

/**
 * The kinds of fault that may cause each alert. A kind that starts with `own` must concern the node that the alert names. An alert that is
 * missing here must never fire.
 * @type {Record<string, string[]>}
 */
export const CAUSES = {
  RookeryNodeDown: ["own stop", "own freeze", "own stall"],
  RookeryClusterDown: SILENCE,
  RookeryStoreDown: ["outage", "own cut", "failover", "time-out", "own freeze", "own stall"],
  RookeryNodeCannotWrite: ["own cut", "failover"],
  RookeryStoreSlow: [...DATABASE, ...SILENCE, "delay"],
  RookeryStoreWritesLost: ["failover"],
  RookeryMembersDisagree: SILENCE,
  RookeryMemberDead: SILENCE,
  RookeryFalseSuspicions: ["freeze", "stall"],
  RookeryCutOff: SILENCE,
  RookeryDiscoveryFails: SILENCE,
  RookeryNoLeader: ANY_TROUBLE,
  RookeryTwoLeaders: ["freeze", "stall"],
  RookeryModuleOutdated: [...DATABASE, "freeze", "stall"],
  RookeryNoRoom: ["no room"],
  RookeryMatchesLost: ["loss"],
  RookeryMatchesNotParked: ["loss", "stop without database"],
  RookeryMatchesFailing: ["loss"],
  RookeryMatchesWithoutBackup: ANY_TROUBLE,
  RookeryMatchesUnsaved: DATABASE,
  RookeryMatchesWaiting: ANY_TROUBLE,
  RookeryMatchEndsOverdue: DATABASE,
  RookeryMatchesStayParked: ["no room", "stuck", ...DATABASE],
  RookeryMatchesNotRestored: [...DATABASE, "no room", "stuck"],
  RookeryMatchesStranded: ANY_TROUBLE,
  RookeryZonesMissing: [...ANY_TROUBLE, "stuck"],
};

/** @type {(run: Run, at: number) => string} */
export const when = ({ from }, at) => `${((at - from) / 1000).toFixed(1)} s`;

/** @type {(run: Run, ms: number) => Cause[]} The times at which a busy machine kept a node from answering for so long, and no act did. */
export function stalls({ probes, acts }, ms) {
  const isHalted = (/** @type {Probe} */ { node, at, ms }) =>
    acts.some((act) => act.node === node && ["stop", "freeze"].includes(act.kind) && act.from <= at + ms && act.to >= at);
  return probes.filter((it) => it.ms >= ms && !isHalted(it)).map(({ node, at, ms }) => ({ kind: "stall", node, from: at, to: at + ms }));
}

/** @type {(run: Run, ms: number) => Cause[]} The times at which a purchase took so long, while nothing but a deploy was done. */
export function delays({ purchases, acts }, ms) {
  const isHeld = (/** @type {number} */ from, /** @type {number} */ to) =>
    acts.some((act) => !["deploy", "rollback"].includes(act.kind) && act.from <= to && act.to >= from);
  const slow = purchases.filter(({ sentAt, at }) => at - sentAt >= ms && !isHeld(sentAt, at));
  return slow.map(({ sentAt, at }) => ({ kind: ms >= TIME_OUT_MS ? "time-out" : "delay", from: sentAt, to: at }));
}

/** @type {(run: Run) => Cause[]} An act has effects until the players and the rows show that all is well. */
function causes(run) {
  const { acts, aftermaths } = run;
  const ofScenes = aftermaths.flatMap(({ from, wellAt, to, lost, unwell }, scene) => {
    // A restore takes the rows of earlier losses with it, but not those that players have heard of.
    const isHeard = run.endings.some(({ why, at }) => ["lost", "failed"].includes(why) && at >= from && at <= to);
    const own = acts.filter((act) => act.scene === scene).map(({ kind, node, from }) => ({ kind, node, from, to: wellAt }));
    if (lost.length > 0 || isHeard) own.push({ kind: "loss", from, to });
    const has = (/** @type {string[]} */ kinds) => own.some(({ kind }) => kinds.includes(kind));
    if (has(["stop"]) && has(DATABASE)) own.push({ kind: "stop without database", from, to });
    if (unwell.length > 0) own.push({ kind: "stuck", from, to });
    return own;
  });
  return [...ofScenes, ...stalls(run, SLOW_MS), ...delays(run, SLOW_MS), ...delays(run, TIME_OUT_MS)];
}

/** @type {(run: Run) => Generator<[string, string]>} */
export function* falseAlerts(run) {
  const all = causes(run);
  for (const { alert, node, times } of run.firings) {
    const kinds = CAUSES[alert] ?? [];
    const possible = all.filter((it) => kinds.includes(it.kind) || (kinds.includes(`own ${it.kind}`) && it.node === node));
    const isExplained = (/** @type {number} */ at) => possible.some(({ from, to }) => at >= from && at <= to + run.windows[alert] + LAG_MS);
    const wrong = times.filter((at) => at >= run.from && !isExplained(at));
    if (wrong.length === 0) continue;
    const span = `from ${when(run, wrong[0])} to ${when(run, wrong.at(-1))}`;
    yield ["false alert", `${alert}${node ? ` of ${node}` : ""} fires ${span}, and nothing in its window explains that`];
  }
}

/** @type {(run: Run, probe: Probe) => boolean} */
export const isInOutage = ({ acts }, { at, ms }) => acts.some(({ kind, from, to }) => kind === "outage" && at >= from && at + ms <= to);

/** @type {(run: Run) => Generator<[string, string]>} `/readyz` is 200 unless something was done to this node. */
export function* falseRefusals(run) {
  const all = causes(run);
  for (const node of run.nodes) {
    const isExplained = (/** @type {Probe} */ probe) =>
      all.some(({ kind, node: whose, from, to }) => {
        if (probe.at + probe.ms < from || probe.at > to + (kind === "stall" ? LAG_MS : 0)) return false;
        if (kind === "stall") return to - from >= 2 * SLOW_MS;
        // When the database returns, one node finds that before the others.
        if (kind === "outage") return !isInOutage(run, probe);
        return kind === "failover" || (whose === node && ["stop", "freeze", "cut"].includes(kind));
      });
    const wrong = run.probes.filter((probe) => probe.node === node && probe.status !== 200 && !isExplained(probe));
    if (wrong.length === 0) continue;
    const why = isInOutage(run, wrong[0]) ? "the database is away for all" : "nothing was done to it";
    yield ["readyz", `${node} answers ${wrong[0].status ?? "nothing"} ${wrong.length} times from ${when(run, wrong[0].at)} on, and ${why}`];
  }
}
