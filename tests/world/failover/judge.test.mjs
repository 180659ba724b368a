// Each check of judge.mjs passes a good run, and fails one that has its fault. faults/judge.test.mjs has the checks of races.

import assert from "node:assert/strict";
import { test } from "node:test";
import { admission, calm, choice, connections, deeds, lossIsNamed, sameIds, writing } from "./judge.mjs";

const probe = (name, from) => ({ name, node: "a", from, to: from + 10, isAcknowledged: true });

/** Returns a sample run in which replication is cut at 20 s and the standby is promoted at 25 s, with one commit lost in between. */
const lossyRun = () => ({
  nodes: ["a"],
  cutAt: 20_000,
  lagMs: 5000,
  since: 25_000,
  splitAt: 1000,
  choosingAt: 16_000,
  probes: [probe("lost", 22_000), probe("first", 27_000), probe("last", 39_000)],
  books: { lines: [{ reason: "first" }, { reason: "last" }] },
  alarms: {
    losses: { metric: { firstAt: 26_000, isOn: true } },
    splits: { a: { firstAt: 3000, isOn: false } },
    spans: [{ from_ms: 19_000, to_ms: 25_000 }],
  },
  attempts: [
    { mayEnter: true, hasEntered: true },
    { mayEnter: false, hasEntered: false },
  ],
  unwritten: [],
  webhooks: { one: [JSON.stringify({ type: "order.placed", data: { order: "call" } })] },
  deeds: [{ isInGap: true }],
  processes: [{ most: 8, hasWaited: true }],
});
const calmRun = () => ({ ...lossyRun(), probes: [], alarms: { losses: { metric: { isOn: false } }, splits: { a: { isOn: false } } } });

function check(name, rule, expected, spoil) {
  test(name, () => {
    const run = rule === calm ? calmRun() : lossyRun();
    assert.deepEqual([...rule(run)], []);
    spoil(run);
    assert.deepEqual([...new Set([...rule(run)].map(([check]) => check))], [expected]);
  });
}

const set = Object.assign;
check("a node writes again in time", writing, "writing", ({ probes }) => probes.splice(1, 1));
check("a node goes on writing", writing, "writing", ({ probes }) => probes.pop());
check("a node does not return to the old primary", writing, "writing", ({ books }) => books.lines.pop());
check("a split ends", writing, "writing", ({ alarms }) => set(alarms.splits.a, { isOn: true }));
check("every place names the loss", lossIsNamed, "unnamed", ({ alarms }) => set(alarms.losses, { audit: {} }));
check("the loss is named in time", lossIsNamed, "unnamed", ({ alarms }) => set(alarms.losses.metric, { firstAt: 36_000 }));
check("an earlier alarm does not count", lossIsNamed, "alarm", ({ alarms }) => set(alarms.losses.metric, { firstAt: 1 }));
check("the span holds what is lost", lossIsNamed, "span", ({ alarms }) => set(alarms.spans[0], { to_ms: 21_000 }));
check("the span is not all time", lossIsNamed, "span", ({ alarms }) => set(alarms.spans[0], { from_ms: 0 }));
check("no loss is named without cause", calm, "alarm", ({ alarms }) => set(alarms.losses.metric, { firstAt: 1 }));
check("no split is shown without cause", calm, "alarm", ({ alarms }) => set(alarms.splits.a, { firstAt: 1 }));
check("a missing metric is not a calm one", calm, "run", ({ alarms }) => set(alarms.losses, { metric: {} }));
check("a calm run loses nothing", calm, "books", ({ probes }) => probes.push(probe("lost", 1)));
check("nobody writes before the choice", choice, "split", ({ probes }) => probes.push(probe("early", 12_000)));
check("the gauge shows a split", choice, "split", ({ alarms }) => set(alarms.splits, { a: {} }));
check("an older sign-in stays", admission, "revoked", ({ attempts }) => set(attempts[0], { hasEntered: false }));
check("a bad token stays out", admission, "admitted", ({ attempts }) => set(attempts[1], { hasEntered: true }));
check("silence is no refusal", admission, "run", ({ attempts }) => set(attempts[1], { hasEntered: undefined }));
check("a ban is written again", admission, "unwritten", ({ unwritten }) => unwritten.push("a ban"));
check("a webhook keeps its id", sameIds, "webhook", ({ webhooks }) => set(webhooks, { other: webhooks.one }));
check("a long lag holds every deed", deeds, "run", (run) => run.deeds.push({ isInGap: false }));
check("a lag loses something", deeds, "run", (run) => set(run, { probes: [], deeds: [] }));
check("a node keeps to its connections", connections, "connections", ({ processes }) => set(processes[0], { most: 9 }));
check("the standby has really hung", connections, "run", ({ processes }) => set(processes[0], { hasWaited: false }));
