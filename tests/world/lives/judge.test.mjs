// Tests that the judge accepts a good run, and reports each defect that is then introduced.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Random } from "../../launch/random.mjs";
import { judge } from "./judge.mjs";
import { CELLS, planWaves } from "./plan.mjs";

/**
 * Returns a sample run without faults, in which Ana has lost seat 1 and come back to seat 3. Her one life stands in for all those that
 * `--short` plans.
 */
function goodRun() {
  const state = () => ({ total: 5, seats: { 2: { id: "ben", steps: 3 }, 3: { id: "ana", steps: 1 } } });
  const shown = () => ({ match: "m", over: "ended", errors: [], roster: { 2: "ben", 3: "ana" }, state: state() });
  const tab = { name: "player 1", who: "player", player: "ana", seat: 3, ...shown() };
  const joins = [
    { id: "ana", seat: 1, team: 0, due: 0, press: "player 1.1", left: "timed-out" },
    { id: "ben", seat: 2, team: 1, due: 1, press: "partner 1.1" },
    { id: "ana", seat: 3, team: 0, due: 0, press: "player 1.1", previousSeat: 1 },
  ];
  const life = {
    plan: { number: 1, page: { stage: "gate", fault: "long offline" } },
    met: planWaves(new Random(1), CELLS, CELLS).flatMap(({ plans }) => plans.map(({ node, page }) => node ?? page)),
    match: "m",
    tabs: [tab, { name: "partner 1", who: "partner", player: "ben", seat: 2, ...shown() }],
    during: { seats: [{ match: "m" }], tickets: [] },
    after: { seats: [], tickets: [] },
  };
  const result = { life: 1, joins, absent: [], state: state() };
  const fees = joins.map(({ id, seat }) => ({ player: id, match: "m", reason: `seat-${seat}` }));
  const run = { lives: [life], matches: [{ id: "m", status: "ended", result }], fees, crashes: [], upgraded: 1 };
  return { run, life, tab, result, join: joins[2], fee: fees[0] };
}

test("a good run has no violation", () => assert.deepEqual(judge(goodRun().run), []));

for (const [check, part, change] of [
  ["stranded", "life", { stuck: "waited in vain" }],
  ["stranded", "tab", { over: "lost" }],
  ["stranded", "tab", { over: "replaced" }],
  ["stranded", "tab", { match: "other" }],
  ["stranded", "tab", { match: undefined, errors: [{ code: "queue.expired" }] }],
  ["stranded", "result", { absent: ["ana"] }],
  ["roster", "tab", { seat: 1 }],
  ["roster", "tab", { roster: { 3: "ana" } }],
  ["state", "tab", { state: { total: 4 } }],
  ["team", "join", { team: 1 }],
  ["team", "join", { previousSeat: 2 }],
  ["start", "join", { isEarly: true }],
  ["fee", "life", { aborted: "player 1.1" }],
  ["fee", "fee", { reason: "seat-4" }],
  ["current", "life", { during: null }],
  ["current", "life", { after: { tickets: [{}] } }],
  ["crash", "run", { crashes: ["node-1 has ended"] }],
  ["run", "life", { met: [] }],
]) {
  test(`a ${part} with ${JSON.stringify(change)} fails on ${check}`, () => {
    const parts = goodRun();
    Object.assign(parts[part], change);
    assert.deepEqual([...new Set(judge(parts.run).map(({ check }) => check))], [check]);
  });
}
