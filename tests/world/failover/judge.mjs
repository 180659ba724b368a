// The checks of `scripts/chaos failover`; each scenario lists those that apply to it. They are pure functions, and judge.test.mjs tests
// that each can fail. A run's `since` is the time from which the correct database accepts writes.

import { groupBy } from "../../launch/judge.mjs";
import { asFaults, eventsOf, survival, wins } from "../rig/verdicts.mjs";

/** The time that nodes have to notice a change of database, report it, and resume writing. */
export const WITHIN_MS = 10_000;
/** The default of `store.connections`. */
const CONNECTIONS_MAX = 8;
/** With at least this much standby lag, every test action must finish before the primary dies. */
const ROOMY_MS = 5000;

const seconds = (ms) => `${(ms / 1000).toFixed(1)} s`;

/** Returns the probe commits that were acknowledged but are missing from the database. */
export function lostProbes({ probes, books }) {
  const kept = new Set(books.lines.map(({ reason }) => reason));
  return probes.filter(({ name, isAcknowledged }) => isAcknowledged && !kept.has(name));
}

/** How long it took until every node wrote to the right database, and never again to another. */
export function writingAfterMs(run) {
  const strayedAt = Math.max(run.since, ...lostProbes(run).map(({ to }) => to));
  const first = (node) => run.probes.find((probe) => probe.node === node && probe.isAcknowledged && probe.to > strayedAt);
  return Math.max(...run.nodes.map((node) => first(node)?.to ?? Number.POSITIVE_INFINITY)) - run.since;
}

export function* writing(run) {
  const ms = writingAfterMs(run);
  if (ms > WITHIN_MS)
    yield ["writing", `all nodes wrote to the right database ${Number.isFinite(ms) ? `after ${seconds(ms)}` : "at no time"}`];
  for (const [node, { isOn }] of Object.entries(run.alarms.splits)) if (isOn) yield ["writing", `${node} still sees two primaries`];
  for (const node of run.nodes) {
    const late = run.probes.filter((probe) => probe.node === node && probe.to > run.since + WITHIN_MS);
    if (!late.some(({ isAcknowledged }) => isAcknowledged)) yield ["writing", `${node} takes no commit at the end`];
  }
}

export function* lossIsNamed(run) {
  const { alarms, since, cutAt } = run;
  for (const [place, { firstAt }] of Object.entries(alarms.losses)) {
    if (!firstAt) yield ["unnamed", `${place} names no loss`];
    else if (firstAt < cutAt) yield ["alarm", `${place} named a loss before there was one`];
    else if (firstAt > since + WITHIN_MS) yield ["unnamed", `${place} named the loss after ${seconds(firstAt - since)}`];
  }
  const outside = lostProbes(run).filter(({ from, to }) => !alarms.spans.some(({ from_ms, to_ms }) => from_ms <= to && from <= to_ms));
  if (outside.length > 0)
    yield ["span", `${outside.length} lost commits are in no span that is named, such as ${JSON.stringify(outside[0])}`];
  for (const span of alarms.spans) {
    if (span.from_ms < cutAt - WITHIN_MS || span.to_ms > since + WITHIN_MS)
      yield ["span", `${JSON.stringify(span)} is far wider than the loss`];
  }
}

export function* calm(run) {
  const { losses, splits } = run.alarms;
  for (const [place, { firstAt, isOn }] of Object.entries(losses)) {
    if (firstAt) yield ["alarm", `${place} names a loss`];
    if (isOn === undefined) yield ["run", `${place} could not be read`];
  }
  for (const [node, { firstAt }] of Object.entries(splits)) if (firstAt) yield ["alarm", `${node} has seen two primaries`];
  for (const { name } of lostProbes(run)) yield ["books", `${name} was acknowledged, and is gone`];
}

export function* choice({ probes, alarms, splitAt, choosingAt }) {
  const taken = probes.filter(({ from, to, isAcknowledged }) => isAcknowledged && from > splitAt + WITHIN_MS && to < choosingAt);
  for (const [node, { length }] of groupBy(taken, ({ node }) => node)) yield ["split", `${node} took ${length} commits before the choice`];
  for (const [node, { firstAt }] of Object.entries(alarms.splits)) {
    if (!(firstAt <= splitAt + WITHIN_MS)) yield ["split", `the gauge of ${node} has not shown two primaries in time`];
  }
}

export function* admission({ attempts, unwritten }) {
  for (const { name, mayEnter, hasEntered } of attempts) {
    if (hasEntered === undefined) yield ["run", `no answer for ${name}`];
    else if (hasEntered !== mayEnter) yield [hasEntered ? "admitted" : "revoked", name];
  }
  for (const what of unwritten) yield ["unwritten", `the database lacks ${what}`];
}

/**
 * Checks that a redelivered webhook keeps its id. No two events of a run are alike, so two ids with the same content are a duplicate that
 * the receiver cannot detect.
 */
export function* sameIds({ webhooks }) {
  const content = ({ type, data }) => (type === "match.ended" ? `the end of ${data.match}` : `${type} ${JSON.stringify(data)}`);
  for (const [what, { length }] of groupBy(eventsOf(webhooks), content)) if (length > 1) yield ["webhook", `${what} has ${length} ids`];
}

/**
 * Checks that the run's actions succeeded in time, and that the run really lost a write. A run that lost nothing would pass most other
 * checks.
 */
export function* deeds(run) {
  for (const { name, isInGap, error } of run.deeds) {
    if (error) yield ["run", `${name}: ${error}`];
    else if (!isInGap && run.lagMs >= ROOMY_MS) yield ["run", `${name}: not done before the primary died`];
  }
  if (lostProbes(run).length === 0 && !run.deeds.some(({ isInGap }) => isInGap)) yield ["run", "no acknowledged write was lost"];
}

export function* connections({ processes }) {
  for (const { node, most, hasWaited } of processes) {
    if (most > CONNECTIONS_MAX) yield ["connections", `${node} has held ${most} processes of the server`];
    if (!hasWaited) yield ["run", `no commit of ${node} has waited for the standby`];
  }
}

function* balance({ books }) {
  for (const { owner, value, sum } of books.uneven)
    yield ["books", `the counter of ${owner} is ${value}, and its ledger adds up to ${sum}`];
}

/** Runs all checks on a run, and returns the violations as `{ check, text }`. */
export function judge(run) {
  return [...run.record.faults, ...asFaults([survival, wins, balance, ...run.checks].flatMap((check) => [...check(run)]))];
}
