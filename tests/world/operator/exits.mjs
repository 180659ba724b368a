// Checks the exit codes of deploys, rollbacks and stops against the database rows and what players have received. It is pure, and yields
// `[check, text]`.

import { delays, SLOW_MS, stalls, TIME_OUT_MS, when } from "./alarms.mjs";
import { isAsleep, isLive, isLost, isParked, titles } from "./record.mjs";

/** @import { Act, Row, Run } from "./record.mjs" */

/** The exit code of a node that loses a match while stopping, although its settings should have preserved the match. */
const LOSS_CODE = 74;
/** A node that stalls for this long may be suspected of being dead. */
const STALL_MS = 2000;
const SLOW_BEFORE_MS = 10_000;

export const isRelease = (/** @type {Act} */ { kind }) => kind === "deploy" || kind === "rollback";

/** @type {(act: Act) => Row[]} The awake matches that are older than a deploy or a rollback, and are not on its build afterwards. */
export function leftBehind({ before, after }) {
  const older = new Set(before.rows.map(({ id }) => id));
  return after.rows.filter((row) => isLive(row) && !isAsleep(row) && older.has(row.id) && row.build !== after.build);
}

/** @type {(run: Run, stop: Act) => Row[]} The matches that were live before a stop, and have ended on its node without being over. */
export function lostBy({ acts, endings, aftermaths }, { node, scene, from, before, after, isAllDown }) {
  // A node that was frozen may have lost its matches by that.
  if (!after || acts.some((it) => it.kind === "freeze" && it.scene === scene && it.node === node)) return [];
  const live = new Set(before.rows.filter(isLive).map(({ id }) => id));
  const until = isAllDown ? after.at : aftermaths[scene].to;
  const isHeard = (/** @type {Row} */ { id }) =>
    endings.some(({ match, why, at }) => match === id && ["lost", "failed"].includes(why) && at >= from && at <= until);
  const isDoomed = (/** @type {Row} */ row) => isAllDown && row.kind === "match" && isLive(row) && !isParked(row) && !isAsleep(row);
  return after.rows.filter((row) => live.has(row.id) && row.owner === node && (isLost(row) || isHeard(row) || isDoomed(row)));
}

/** @type {(run: Run, act: Act) => boolean} Whether nothing was wrong from the beginning of its scene until its exit. */
export function isUndisturbed(run, act) {
  const harmless = act.kind === "stop" ? ["stop", "deploy", "rollback", "no room"] : [];
  const troubles = run.acts.filter((it) => it !== act && it.scene === act.scene && !harmless.includes(it.kind));
  // Parking takes many operations, and no purchase shows how long they take once the nodes are stopping.
  const wasSlow = act.kind === "stop" && delays(run, SLOW_MS).some(({ to }) => to > act.from - SLOW_BEFORE_MS && to < act.exitAt);
  return (
    !wasSlow &&
    !troubles.some(({ from }) => from < act.exitAt) &&
    ![...stalls(run, STALL_MS), ...delays(run, TIME_OUT_MS)].some(({ from, to }) => from < act.exitAt && to > act.from) &&
    !run.aftermaths[act.scene - 1]?.unfreed.length
  );
}

/** @type {(run: Run) => Generator<[string, string]>} */
export function* releases(run) {
  for (const act of run.acts.filter(isRelease)) {
    const { kind, code, build, before, after, exitAt } = act;
    const it = `the ${kind} at ${when(run, act.from)} exits with ${code}`;
    const hasTarget = kind === "deploy" || Boolean(before.previous);
    if (code !== 0 && hasTarget && isUndisturbed(run, act)) yield ["refused", `${it}, and nothing was wrong: ${lastLine(act)}`];
    if (code !== 0 && !lastLine(act)) yield ["refused", `${it}, and says nothing`];
    if (code !== 0 || !after) continue;
    if (kind === "deploy" ? after.build !== build : after.release !== before.previous)
      yield ["deploy", `${it}, and release ${after.release} with ${after.build} is active`];
    const heard = run.answers.filter(({ sentAt, at, build }) => sentAt > exitAt && at < after.at + 1000 && build !== after.build);
    const left = after.rows.filter((row) => leftBehind(act).includes(row) || heard.some(({ match }) => match === row.id));
    if (left.length > 0) yield ["deploy", `${it}, and these are not on ${after.build}: ${titles(left)}`];
  }
}

/** @type {(run: Run) => Generator<[string, string]>} */
export function* stops(run) {
  for (const act of run.acts.filter(({ kind }) => kind === "stop")) {
    const { node, code, isDoubled } = act;
    const it = `${node}, stopped at ${when(run, act.from)}${isDoubled ? " by a doubled signal" : ""}, exits with ${code}`;
    const lost = titles(lostBy(run, act));
    if (code !== 0 && code !== LOSS_CODE) yield ["stop", it];
    else if (lost && code === 0) yield ["stop", `${it}, and has lost ${lost}`];
    if (!isUndisturbed(run, act)) continue;
    if (lost) yield ["parking", `${it}. Nothing was wrong, and it has lost ${lost}`];
    else if (code === LOSS_CODE) yield ["refused", `${it}. Nothing was wrong, and it has lost nothing`];
  }
}

const lastLine = (/** @type {Act} */ { output = "" }) => output.trim().split("\n").at(-1);
