// Decides whether a run of `scripts/chaos operator` has passed: no failure was reported as success, nothing healthy raised an alarm, no
// match is stuck, and there were enough cases. It is pure. Its checks are in exits.mjs, words.mjs and alarms.mjs.

import { asFaults } from "../rig/verdicts.mjs";
import { falseAlerts, falseRefusals, isInOutage, when } from "./alarms.mjs";
import { isRelease, lostBy, releases, stops } from "./exits.mjs";
import { isParked } from "./record.mjs";
import { aftermathIsTold, troubleIsTold } from "./words.mjs";

/** @import { Run } from "./record.mjs" */
/** @typedef {{ check: string, text: string }} Violation */
/** @typedef {ReturnType<typeof cases>} Cases */

const BOTH = { "looks when well": 2, accounts: 20, alerts: 1 };
const ALONE = { stops: 2, doubled: 1, "stops in outages": 1, "cannot write": 1, "readyz in outages": 3, restores: 1 };
const TOGETHER = { releases: 1, doubled: 1, "lost writes": 1 };
const LONG = { ...ALONE, releases: 3, "releases with 0": 1, rollbacks: 1, stops: 6, freezes: 1, "cannot resume": 1, "looks when well": 7 };

/** @type {(size: number, isShort: boolean) => Partial<Cases>} The cases that every run must have. */
export function needs(size, isShort) {
  if (isShort) return { ...BOTH, ...(size > 1 ? TOGETHER : { ...ALONE, "stops with losses": 1, "lost matches": 1 }) };
  return { ...BOTH, ...(size > 1 && { ...TOGETHER, "cut off": 1 }), ...LONG };
}

/** Counts how many cases of each kind a run has covered. */
export function cases(/** @type {Run} */ run) {
  const { acts, sightings, aftermaths } = run;
  const of = (/** @type {string} */ kind) => acts.filter((act) => act.kind === kind);
  const seen = (/** @type {string[]} */ ...kinds) => sightings.filter(({ kind, nodes }) => kinds.includes(kind) && nodes.length > 0);
  const judged = of("stop").filter(({ after }) => after);
  return {
    releases: acts.filter(isRelease).length,
    "releases with 0": acts.filter((act) => isRelease(act) && act.code === 0 && act.after).length,
    rollbacks: of("rollback").length,
    stops: judged.length,
    doubled: judged.filter(({ isDoubled }) => isDoubled).length,
    "stops in outages": judged.filter(({ from }) => isInOutage(run, { at: from, ms: 0 })).length,
    "stops with losses": judged.filter((act) => lostBy(run, act).length > 0).length,
    freezes: of("freeze").length,
    "cannot write": seen("outage", "cut").length,
    "cut off": seen("cut").length,
    "readyz in outages": run.probes.filter((probe) => probe.status && isInOutage(run, probe)).length,
    "cannot resume": seen("no room", "stuck").filter(({ look }) => look.reading.rows.some(isParked)).length,
    restores: of("restore").length,
    "lost writes": aftermaths.filter(({ gone }) => gone.length > 0).length,
    "lost matches": aftermaths.reduce((sum, { lost }) => sum + lost.length, 0),
    accounts: aftermaths.reduce((sum, { players }) => sum + players, 0),
    "looks when well": aftermaths.filter(({ unwell }) => unwell.length === 0).length,
    alerts: run.firings.length,
  };
}

/** @type {(run: Run) => Generator<[string, string]>} */
function* stranded(run) {
  for (const { wellAt, unwell, unfreed, accountless } of run.aftermaths) {
    const during = `at ${when(run, wellAt)}`;
    if (unwell.length > 0) yield ["recovery", `${during}, two minutes after the last trouble: ${unwell.join("; ")}`];
    if (unfreed.length > 0) yield ["stranded", `${during} no command has freed ${unfreed.join(", ")}`];
    if (accountless.length > 0) yield ["account", `${during} these play without an account: ${accountless.join(", ")}`];
  }
  for (const text of run.crashes) yield ["crash", text];
}

/** @type {(run: Run, needed: Partial<Cases>) => Violation[]} */
export function judge(run, needed) {
  const counts = cases(run);
  const lacking = Object.entries(needed).filter(([kind, least]) => counts[kind] < least);
  return asFaults([
    ...releases(run),
    ...stops(run),
    ...run.sightings.flatMap((sighting) => [...troubleIsTold(run, sighting)]),
    ...run.aftermaths.flatMap((aftermath) => [...aftermathIsTold(run, aftermath)]),
    ...falseAlerts(run),
    ...falseRefusals(run),
    ...stranded(run),
    ...lacking.map(([kind, least]) => ["run", `too few cases of "${kind}": ${counts[kind]}, and not ${least}`]),
  ]);
}
