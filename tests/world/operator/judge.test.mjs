// Tests that each check of the judge fails on a run with its fault, and passes where the fault is excused.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { Random } from "../../launch/random.mjs";
import { CAUSES } from "./alarms.mjs";
import { judge } from "./judge.mjs";
import { drawScenes } from "./plan.mjs";
import { emptyRun } from "./record.mjs";
import { scale, windows } from "./rules.mjs";

const s = (/** @type {number} */ seconds) => seconds * 1000;
const row = (/** @type {string} */ id, facts = {}) => ({
  id,
  kind: "match",
  status: "running",
  owner: "a",
  generation: 1,
  build: "2",
  ...facts,
});
const reading = (/** @type {number} */ at, /** @type {object[]} */ rows, facts = {}) => ({
  at: s(at),
  rows,
  release: 2,
  build: "2",
  ...facts,
});
const span = (/** @type {number} */ from, /** @type {number} */ to) => ({ from: s(from), to: s(to) });

/** @type {(at: number, rows: object[], lines?: string, json?: object) => any} */
function look(at, rows, lines = "", json = {}) {
  const nodes = ["a", "b"].map((name) => ({ name, state: "ready", answered: true, matches: name === "a" ? 1 : 0 }));
  return {
    at: s(at),
    codes: [0, 0],
    text: `cluster\n\nNODE\n\n${lines}`,
    json: { nodes, release: { number: 2 }, ...json },
    reading: reading(at, rows),
  };
}

/** @returns {any} Five scenes of 100 s: a deploy, a stop in an outage, a cut, too little memory with a freeze, and a failover. */
function goodRun() {
  const [kept, lost] = [row("kept"), row("lost", { status: "lost", reason: "node_died" })];
  const old = reading(0, [row("kept", { build: "1" })], { release: 1, build: "1" });
  const cannotWrite = (/** @type {number} */ at) =>
    look(at, [kept], "a: the store is unreachable", { nodes: [{ name: "a", why: "the store" }] });
  const parked = look(320, [row("kept", { generation: 0 })], "parked, and cannot be resumed", { resting: { parked: 1 }, unresumed: [{}] });
  const named = look(440, [kept], "the database has lost writes", { lost_writes: [{ from_ms: s(400), to_ms: s(410) }] });
  const aftermath = (/** @type {number} */ scene, facts = {}) => ({
    ...{ ...span(100 * scene, 100 * scene + 41), wellAt: s(100 * scene + 40), look: look(100 * scene + 40, [kept]) },
    ...{ unwell: [], unfreed: [], accountless: [], players: 2, lost: [], records: "", gone: [], ...facts },
  });
  const firing = (/** @type {string} */ name, /** @type {number} */ at, node) => ({ alert: `Rookery${name}`, node, times: [s(at)] });
  const before = reading(120, [kept, row("lost")]);
  return structuredClone({
    ...emptyRun(["a", "b"], { ...Object.fromEntries(Object.keys(CAUSES).map((alert) => [alert, 0])), RookeryMatchesLost: s(30) }),
    acts: [
      { kind: "deploy", scene: 0, ...span(1, 20), exitAt: s(20), code: 0, build: "2", before: old, after: reading(20, [row("kept")]) },
      { kind: "outage", scene: 1, ...span(100, 130) },
      { kind: "stop", scene: 1, node: "a", ...span(120, 135), exitAt: s(126), code: 74, before, after: reading(140, [kept, lost]) },
      { kind: "cut", scene: 2, node: "a", ...span(200, 230) },
      { kind: "no room", scene: 3, ...span(300, 330) },
      { kind: "freeze", scene: 3, node: "b", ...span(300, 312) },
      { kind: "failover", scene: 4, ...span(410, 411) },
    ],
    sightings: [
      { kind: "outage", nodes: ["a"], ...span(100, 111), look: cannotWrite(110) },
      { kind: "cut", nodes: ["a"], ...span(200, 229), look: cannotWrite(228) },
      { kind: "no room", nodes: ["a", "b"], ...span(300, 321), look: parked },
      {
        kind: "freeze",
        nodes: ["b"],
        ...span(300, 311),
        look: look(310, [kept], "b: suspected", { nodes: [{ name: "b", answered: false }] }),
      },
    ],
    aftermaths: [
      aftermath(0),
      aftermath(1, { lost: [lost], records: "lost" }),
      aftermath(2),
      aftermath(3),
      aftermath(4, { gone: [{ sentAt: s(405), at: s(406) }], look: named }),
    ],
    firings: [
      firing("StoreDown", 108, "a"),
      firing("MatchesLost", 138),
      firing("NodeCannotWrite", 225, "a"),
      firing("MatchesStayParked", 318),
      firing("NodeDown", 305, "b"),
      firing("StoreWritesLost", 415),
    ],
    probes: [
      { node: "a", at: s(105), ms: 5, status: 200 },
      { node: "a", at: s(125), ms: 5, status: 503 },
      { node: "a", at: s(227), ms: 5, status: 503 },
    ],
  });
}

const set = Object.assign;
const stall = (/** @type {any} */ run, /** @type {number} */ at) => run.probes.push({ node: "b", at: s(at), ms: 3000, status: 200 });
const fire = (/** @type {any} */ run, /** @type {string} */ name, /** @type {number} */ at, node) =>
  run.firings.push({ alert: `Rookery${name}`, node, times: [s(at)] });
const refuse = (/** @type {any} */ run) => set(run.acts[0], { code: 1, output: "rookery: no answer" });
/** Moves the sample run's node stop to a time without a database outage. */
const calm = (/** @type {any} */ run) => set(run.acts[1], { scene: 0, ...span(90, 130) }) && set(run.aftermaths[0], { wellAt: s(130) });

/** @type {[string, string[], (run: any) => unknown][]} */
const CASES = [
  ["a good run passes", [], () => {}],
  ["a deploy leaves a row on the old build", ["deploy"], (run) => set(run.acts[0].after.rows[0], { build: "1" })],
  ["a deploy leaves a parked row", ["deploy"], (run) => set(run.acts[0].after.rows[0], { build: "1", generation: 0 })],
  ["a deploy may leave a sleeper", [], (run) => set(run.acts[0].after.rows[0], { build: "1", owner: "_asleep_" })],
  ["a stall excuses no wrong 0", ["deploy"], (run) => stall(run, 10) && set(run.acts[0].after.rows[0], { build: "1" })],
  [
    "the old build answers after a deploy",
    ["deploy"],
    (run) => run.answers.push({ match: "kept", sentAt: 20_100, at: 20_200, build: "1" }),
  ],
  ["an older input may have the old answer", [], (run) => run.answers.push({ match: "kept", sentAt: 19_900, at: 20_200, build: "1" })],
  ["a deploy activates another build", ["deploy"], (run) => set(run.acts[0], { build: "3" })],
  ["a rollback stays at its release", ["deploy"], (run) => set(set(run.acts[0], { kind: "rollback" }).before, { previous: 1 })],
  ["an undisturbed deploy fails", ["refused"], refuse],
  ["a deploy may fail in a stall", [], (run) => stall(run, 10) && refuse(run)],
  ["a deploy fails without a word", ["refused"], (run) => stall(run, 10) && set(run.acts[0], { code: 1, output: "" })],
  ["a rollback without a release before may fail", [], (run) => set(refuse(run), { kind: "rollback" })],
  ["a stop loses a match and exits with 0", ["stop"], (run) => set(run.acts[2], { code: 0 })],
  ["a stop exits with 1", ["stop"], (run) => set(run.acts[2], { code: 1 })],
  [
    "another node's loss is not the stop's",
    [],
    (run) => set(run.acts[2], { code: 0 }).after.rows.splice(1, 1, row("lost", { status: "lost", owner: "b" })),
  ],
  ["a stop leaves a match unparked before a restore", ["stop"], (run) => set(run.acts[2], { code: 0, isAllDown: true }).after.rows.pop()],
  [
    "a player hears of a loss that no row shows",
    ["stop"],
    (run) => set(run.acts[2], { code: 0 }).after.rows.pop() && run.endings.push({ match: "kept", why: "lost", at: s(136) }),
  ],
  ["an undisturbed stop loses a match", ["parking"], calm],
  [
    "a stop may lose a match to a slow database",
    [],
    (run) => calm(run) && set(run.acts[1], span(99, 111)) && run.purchases.push({ sentAt: s(115), at: s(116) }) && run.probes.shift(),
  ],
  [
    "a start that outlasts half of the window may hide a loss",
    [],
    (run) => set(run.acts[2], { startAt: s(119) }) && run.firings.splice(1, 1),
  ],
  ["an undisturbed stop exits with 74 for nothing", ["refused"], (run) => calm(run) && run.acts[2].after.rows.pop()],
  ...[0, 1, 2, 3].flatMap((at) => {
    const { kind } = goodRun().sightings[at];
    return [
      [`the text of status hides "${kind}"`, ["status"], (run) => set(run.sightings[at].look, { text: "" })],
      [`the JSON of status hides "${kind}"`, ["status"], (run) => set(run.sightings[at].look, { json: look(0, []).json })],
    ];
  }),
  ...goodRun().firings.map(({ alert }, at) => [`${alert} is silent`, ["silent"], (run) => run.firings.splice(at, 1)]),
  ["an alert of another node tells nothing", ["silent"], (run) => set(run.firings[0], { node: "b" })],
  ["status fails", ["status"], (run) => set(run.aftermaths[0].look, { codes: [1, 1], json: undefined })],
  ["the records lack a lost match", ["status"], (run) => set(run.aftermaths[1], { records: "" })],
  ["status hides lost writes", ["status"], (run) => set(run.aftermaths[4].look, { text: "" })],
  ["the span misses a lost purchase", ["status"], (run) => set(run.aftermaths[4].look.json.lost_writes[0], { from_ms: s(407) })],
  ["status invents lost writes", ["false status"], (run) => set(run.aftermaths[0].look.json, { lost_writes: [{}] })],
  [
    "status names a problem when all is well",
    ["false status"],
    (run) => set(run.aftermaths[0], { look: look(40, [row("kept")], "b: dead") }),
  ],
  ["status miscounts the matches", ["false status"], (run) => run.aftermaths[0].look.reading.rows.push(row("more"))],
  ["status has another release", ["false status"], (run) => set(run.aftermaths[0].look.reading, { release: 3 })],
  ["a node that alone cannot write is ready", ["readyz"], (run) => set(run.probes[2], { status: 200 })],
  ["a node is not ready in an outage for all", ["readyz"], (run) => set(run.probes[0], { status: 503 })],
  ["a node is not ready when its peer is cut off", ["readyz"], (run) => run.probes.push({ node: "b", at: s(220), ms: 5, status: 503 })],
  ["a deploy explains no alert", ["false alert"], (run) => fire(run, "NodeDown", 10, "b")],
  ["a stall explains an alert of its node", [], (run) => stall(run, 8) && fire(run, "NodeDown", 10, "b")],
  [
    "a slow purchase explains a slow database",
    [],
    (run) => run.purchases.push({ sentAt: s(8), at: s(9) }) && fire(run, "StoreSlow", 10, "b"),
  ],
  [
    "a slow purchase explains no outage",
    ["false alert"],
    (run) => run.purchases.push({ sentAt: s(8), at: s(9) }) && fire(run, "StoreDown", 10, "b"),
  ],
  ["a stop explains no alert of another node", ["false alert"], (run) => fire(run, "NodeDown", 130, "b")],
  ["an alert may fire until its window is over", [], (run) => fire(run, "MatchesLost", 180)],
  ["an alert outlasts its window", ["false alert"], (run) => fire(run, "MatchesLost", 182)],
  ["an alert without causes fires", ["false alert"], (run) => fire(run, "Traps", 120)],
  ["a player has no account", ["account"], (run) => run.aftermaths[2].accountless.push("Ana")],
  ["a match does not run", ["recovery"], (run) => run.aftermaths[2].unwell.push("kept")],
  ["no command frees a match", ["stranded"], (run) => run.aftermaths[2].unfreed.push("kept")],
  ["a node ends by itself", ["crash"], (run) => run.crashes.push("a")],
  ["a run has too few cases", ["run"], (run) => run.sightings.splice(1, 1)],
];

for (const [name, checks, spoil] of CASES) {
  test(name, () => {
    const run = goodRun();
    spoil(run);
    assert.deepEqual([...new Set(judge(run, { "cut off": 1 }).map(({ check }) => check))], checks);
  });
}

test("every time of a rule is scaled, and nothing else", () => {
  const rules = `- record: a:b
  expr: (x and rookery_uptime_seconds < 300) or increase(x[1h30m]) > 60
- alert: Young
  expr: min_over_time(x[10m:1m]) > x offset 15s
  for: 15m
  annotations:
    action: "wait 5m"
- alert: Recorded
  expr: a:b > 0`;
  const changes = { "< 300": "< 30", "1h30m": "540000ms", "10m:1m": "60000ms:6000ms", "15s": "1500ms", "15m": "90000ms" };
  assert.equal(
    scale(rules),
    Object.entries(changes).reduce((text, [before, after]) => text.replace(before, after), rules),
  );
  assert.deepEqual(windows(rules), { "a:b": s(540), Young: s(60), Recorded: s(540) });
});

test("our rules have each alert that has causes, and no time of theirs stays as it is", () => {
  const rules = readFileSync(new URL("../../../deploy/prometheus/alerts.yml", import.meta.url), "utf8");
  const unknown = Object.keys(CAUSES).filter((alert) => !(alert in windows(rules)));
  assert.deepEqual(unknown, []);
  assert.deepEqual(
    scale(rules)
      .replace(/^ *(#|summary:|action:|- record:).*/gm, "")
      .match(/(?<![\w"])\d+[smhd]\b/g),
    null,
  );
});

test("every seed has each act, and never freezes the node that it cuts off", () => {
  for (let seed = 0; seed < 200; seed++) {
    const scenes = drawScenes(new Random(seed), 3, false);
    const kinds = scenes.flatMap((scene) => [...Object.keys(scene), scene.release?.kind, scene.stop?.againMs && "doubled"]);
    for (const kind of ["deploy", "rollback", "stop", "doubled", "freeze", "away", "restore", "failover", "noRoom"])
      assert.ok(kinds.includes(kind), `seed ${seed} lacks ${kind}`);
    assert.ok(!scenes.some(({ freeze, away }) => freeze && freeze.node === away?.node));
    assert.ok(!scenes.some(({ failover, stop }) => failover && stop?.nodes.length === 3));
  }
});
