// Checks that `rookery status`, `/readyz` and the alerts have reported each fault, and that `status` is correct when the cluster is
// healthy. It is pure, and yields `[check, text]`.

import { when } from "./alarms.mjs";
import { isAsleep, isLive, isParked, titles } from "./record.mjs";

/** @import { Aftermath, Look, Run, Sighting } from "./record.mjs" */

/** How long a node must be down before `RookeryNodeDown` is required to have fired. That alert needs 3 s of failed scrapes. */
const NOTICED_MS = 8000;
/** The lines of `rookery status` that do not indicate a current problem, because they describe the past or a busy machine. */
const NO_PROBLEM = [/^as \S+ sees it: local health/, /^the database has lost writes/, /^beside these, \d+ matches sleep and 0 are parked/];

/** @type {(look: Look) => string[]} The lines of `status` below its table of nodes. */
const remarks = ({ text }) =>
  text
    .split("\n\n")
    .slice(2)
    .flatMap((part) => part.split("\n"))
    .filter(Boolean);

/** @type {(run: Run, alert: string, span: { from: number, to: number }, node?: string) => boolean} */
const hasFired = ({ firings }, alert, { from, to }, node) =>
  firings.some((it) => it.alert === alert && (!node || it.node === node) && it.times.some((at) => at >= from && at <= to));

/** @type {(look: Look, name: string) => any} */
const viewOf = ({ json }, name) => json?.nodes.find((/** @type {{ name: string }} */ node) => node.name === name);

/** @type {(run: Run, sighting: Sighting) => Generator<[string, string]>} */
export function* troubleIsTold(run, sighting) {
  const { kind, nodes, from, to, look } = sighting;
  const during = `at ${when(run, look.at)}`;
  const says = (/** @type {RegExp} */ words) => remarks(look).some((line) => words.test(line));
  if (look.codes.some((code) => code !== 0)) return yield ["status", `${during} it exits with ${look.codes.join(" and ")}`];

  if (kind === "no room" || kind === "stuck") {
    const parked = look.reading.rows.filter(isParked).length;
    const fact = `${during} ${parked} parked matches cannot resume`;
    if (parked === 0) return;
    if (!says(/parked, and cannot be resumed/)) yield ["status", `${fact}, and its text does not say so`];
    if (look.json.resting?.parked !== parked || !look.json.unresumed?.length) yield ["status", `${fact}, and its JSON does not say so`];
    if (!hasFired(run, "RookeryMatchesStayParked", sighting)) yield ["silent", `${fact}, and no alert says so`];
    return;
  }

  for (const node of nodes) {
    const view = viewOf(look, node);
    if (kind === "freeze") {
      const fact = `${during} ${node} is frozen`;
      if (view?.answered) yield ["status", `${fact}, and its JSON says that it has answered`];
      if (view && !says(new RegExp(`^${node}: `))) yield ["status", `${fact}, and its text does not name it`];
      if (look.at - from > NOTICED_MS && !hasFired(run, "RookeryNodeDown", sighting, node))
        yield ["silent", `${fact}, and no alert says so`];
      continue;
    }
    const fact = `${during} ${node} cannot write${kind === "cut" ? " while its peers can" : ""}`;
    if (!says(new RegExp(`^${node}: (it cannot write|the store)`))) yield ["status", `${fact}, and its text does not say so`];
    if (!/store/.test(view?.why)) yield ["status", `${fact}, and its JSON does not say so`];
    const alert = kind === "cut" ? "RookeryNodeCannotWrite" : "RookeryStoreDown";
    if (!hasFired(run, alert, sighting, node)) yield ["silent", `${fact}, and ${alert} does not fire`];
    const last = run.probes.findLast((probe) => probe.node === node && probe.status && probe.at + probe.ms <= to);
    if (kind === "cut" && last?.status !== 503) yield ["readyz", `${fact}, and it answers ${last?.status}`];
  }
}

/** @type {(run: Run, aftermath: Aftermath) => Generator<[string, string]>} */
export function* aftermathIsTold(run, aftermath) {
  const { look, lost, records, gone, unwell } = aftermath;
  const { json, reading } = look;
  const during = `at ${when(run, look.at)}`;
  if (look.codes.some((code) => code !== 0)) return yield ["status", `${during} it exits with ${look.codes.join(" and ")}`];

  for (const [reason, rows] of Map.groupBy(lost, ({ reason }) => reason)) {
    const alert = reason === "not_parked" ? "RookeryMatchesNotParked" : "RookeryMatchesLost";
    const fact = `${during} ${titles(rows)} have ended with ${reason}`;
    // The rules miss what a node has counted unless it is scraped within their window, which is scaled while its start is not.
    const isStartSlow = run.acts.some(
      ({ startAt, to }) => startAt >= aftermath.from && to <= aftermath.to && to - startAt > run.windows[alert] / 2,
    );
    if (!isStartSlow && !hasFired(run, alert, aftermath)) yield ["silent", `${fact}, and ${alert} has not fired`];
    if (rows.some(({ id }) => !records.includes(id))) yield ["status", `${fact}, and \`rookery records\` does not list them all`];
  }

  const spans = json.lost_writes ?? [];
  const isNamed = remarks(look).some((line) => line.includes("lost writes"));
  if (gone.length > 0) {
    const fact = `${during} a failover has lost ${gone.length} purchases`;
    const outside = gone.filter(({ sentAt, at }) => !spans.some((span) => span.from_ms <= at && span.to_ms >= sentAt));
    if (!isNamed) yield ["status", `${fact}, and its text does not say so`];
    if (outside.length > 0) yield ["status", `${fact}, and ${outside.length} of them are in no span of its JSON`];
    if (!hasFired(run, "RookeryStoreWritesLost", aftermath)) yield ["silent", `${fact}, and no alert says so`];
  }
  const hasFailedOver = run.acts.some(({ kind, from }) => kind === "failover" && from < look.at);
  if ((isNamed || spans.length > 0) && !hasFailedOver) yield ["false status", `${during} it names lost writes, and there was no failover`];

  if (unwell.length > 0) return;
  const awake = reading.rows.filter((row) => isLive(row) && !isAsleep(row));
  const harmless = [...NO_PROBLEM];
  if (run.nodes.length === 1) harmless.push(/: no backup for /);
  if (awake.some(({ build }) => build !== reading.build)) harmless.push(/^not upgraded: /);
  const problems = remarks(look).filter((line) => !harmless.some((words) => words.test(line)));
  if (problems.length > 0) yield ["false status", `${during} all is well, and it says: ${problems.join("; ")}`];
  const ready = json.nodes.filter(({ state, answered }) => state === "ready" && answered);
  const shown = { nodes: ready.length, matches: ready.reduce((sum, { matches }) => sum + matches, 0), release: json.release?.number };
  for (const [what, truth] of Object.entries({ nodes: run.nodes.length, matches: awake.length, release: reading.release }))
    if (shown[what] !== truth) yield ["false status", `${during} its JSON has ${what}: ${shown[what]}, and the truth is ${truth}`];
}
