// Tests that the soak test's judge detects each kind of growth, mistakes nothing else for growth, and checks that the manual states the
// bounds.

import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { Random } from "../../launch/random.mjs";
import { BOUNDS, readPages } from "./bounds.mjs";
import { judge, undocumented } from "./judge.mjs";

/** @import { Bound, Reading, Run } from "./judge.mjs" */
/** @typedef {[kind: Reading[1], name: string, unit: string]} Subject */

const MIB = 2 ** 20;
const DEEDS = ["deploy", "version of a mod", "modder", "suspension", "erasure of a mod", "erasure of a player", "player who stays"];
const PLAYED = ["hero", "page", "sign-in", "game", "plot", "visit of a mod"];
const PAGES = { "operating.md": "## What the database forgets\n`things`, `code/` go after\na week.\n## Next\n`others`\n" };

/** @type {Subject} */
const ROWS = ["table", "things", "rows"];
/** @type {Subject} */
const MEMORY = ["process", "memory", "resident bytes"];

/** @type {(subject: Subject, valueAt: (minute: number) => number | undefined, minutes?: number) => Run} Each deed is done once a minute. */
function runOf([kind, name, unit], valueAt, minutes = 60) {
  const samples = Array.from({ length: 180 }, (_, at) => {
    const minute = ((at + 1) * minutes) / 180;
    const value = valueAt(minute);
    /** @type {Reading[]} */
    const readings = value === undefined ? [] : [["node-1", kind, name, unit, Math.round(value)]];
    return { atMs: 60_000 * minute, done: Object.fromEntries([...DEEDS, ...PLAYED].map((deed) => [deed, Math.floor(minute)])), readings };
  });
  return { samples, failed: {}, crashes: [] };
}

/** @type {(run: Run, bound?: Partial<Bound>) => string[]} */
function checks(run, bound) {
  const bounds = bound ? { "table things": { page: "operating.md", says: "go after a week", per: {}, ...bound } } : {};
  return judge(run, bounds, PAGES).map(({ check }) => check);
}

test("whatever grows steadily without a bound fails", () => {
  /** @type {[Subject, number][]} */
  const slopes = [
    [ROWS, 0.5],
    [["folder", "code", "bytes"], 16_384],
    [["folder", "code", "files"], 0.5],
    [MEMORY, MIB / 2],
    [["process", "mappings", "mappings"], 1],
    [["process", "threads", "threads"], 0.5],
    [["process", "open files", "descriptors"], 0.5],
    [["metric", "rookery_matches", "series"], 0.1],
  ];
  for (const [subject, slope] of slopes) {
    assert.deepEqual(checks(runOf(subject, (minute) => 1000 * slope + slope * minute)), ["growth"], `${subject}`);
    assert.deepEqual(checks(runOf(subject, () => 1000 * slope)), [], `${subject}`);
  }
});

test("noise is no growth, and does not hide a leak", () => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = new Random(seed);
    const noisy = () => random.between(100, 130) * MIB;
    assert.deepEqual(checks(runOf(MEMORY, noisy)), [], `seed ${seed}`);
    assert.deepEqual(checks(runOf(MEMORY, (minute) => noisy() + 2 * MIB * minute)), ["growth"], `seed ${seed}`);
  }
});

test("warming up, sweeps and a single step are no growth", () => {
  assert.deepEqual(checks(runOf(ROWS, (minute) => 100 * Math.min(minute, 29))), []);
  for (const every of [1, 2, 7, 10]) assert.deepEqual(checks(runOf(ROWS, (minute) => 100 * (minute % every))), [], `every ${every}`);
  for (let at = 25; at < 60; at++) assert.deepEqual(checks(runOf(ROWS, (minute) => (minute < at ? 10 : 500))), [], `at ${at}`);
});

test("a table's bytes may creep by a quarter, and not grow with time", () => {
  const run = (/** @type {number} */ start) => runOf(["table", "things", "bytes"], (minute) => (start + minute) * MIB);
  assert.deepEqual(checks(run(0)), ["growth"]);
  assert.deepEqual(checks(run(100)), []);
});

test("a table that appears late is judged too", () => {
  assert.deepEqual(checks(runOf(ROWS, (minute) => (minute < 38 ? undefined : minute - 38))), ["growth"]);
});

test("a short run judges rows, and not yet memory", () => {
  assert.deepEqual(checks(runOf(ROWS, (minute) => 10 * minute, 6)), ["growth"]);
  assert.deepEqual(checks(runOf(MEMORY, (minute) => 10 * MIB * minute, 6)), []);
  assert.deepEqual(checks(runOf(MEMORY, (minute) => 10 * MIB * minute, 21)), ["growth"]);
});

test("a bound allows its rate and its unit, up to its limit and its retention", () => {
  const run = runOf(ROWS, (minute) => 3 * minute);
  const per = { rows: { deploy: 1, minute: 2 } };
  assert.deepEqual(checks(run, { per }), []);
  assert.deepEqual(checks(run, { per: { rows: { deploy: 2 } } }), ["bound"]);
  assert.deepEqual(checks(run, { per: { bytes: { deploy: MIB } } }), ["growth"]);
  assert.deepEqual(checks(run, { per, most: { rows: 180 } }), []);
  assert.deepEqual(checks(run, { per, most: { rows: 179 } }), ["bound"]);
  assert.deepEqual(checks(run, { per, forMinutes: 45 }), []);
  assert.deepEqual(checks(run, { per, forMinutes: 20 }), ["bound"]);
});

test("the manual must state each bound, and name each table in the right section", () => {
  assert.deepEqual(
    checks(
      runOf(ROWS, () => 1),
      { says: "go after a day" },
    ),
    ["manual"],
  );
  assert.deepEqual(
    checks(
      runOf(ROWS, () => 1),
      { page: "missing.md" },
    ),
    ["manual"],
  );
  assert.deepEqual(checks(runOf(["table", "others", "rows"], () => 1)), ["manual"]);
  assert.deepEqual(checks(runOf(["folder", "thing", "files"], () => 1)), ["manual"]);
});

test("a run fails if it has crashed, stalled, failed too often or measured too little", () => {
  const good = runOf(ROWS, () => 1);
  const stalled = good.samples.map((sample) => ({ ...sample, done: { ...sample.done, deploy: Math.min(sample.done.deploy, 31) } }));
  assert.deepEqual(checks({ ...good, crashes: ["node-1 has ended"] }), ["crash"]);
  assert.deepEqual(checks({ ...good, samples: stalled }), ["run"]);
  assert.deepEqual(checks({ ...good, failed: { deploy: ["refused"] } }), ["run"]);
  assert.deepEqual(checks({ ...good, failed: { game: Array(6).fill("late") } }), []);
  assert.deepEqual(checks({ ...good, failed: { game: Array(7).fill("late") } }), ["run"]);
  assert.deepEqual(checks({ ...good, samples: good.samples.slice(0, 20) }), ["run"]);
  assert.deepEqual(checks({ ...good, samples: [] }), ["run"]);
  assert.deepEqual(checks(runOf(MEMORY, () => Number.NaN)), ["run"]);
});

test("the manual states the real bounds, and names the table of each migration", () => {
  const folder = new URL("../../../migrations/postgres/", import.meta.url);
  const migrations = readdirSync(folder).map((file) => readFileSync(new URL(file, folder), "utf8"));
  const tables = [...migrations.join("\n").matchAll(/^create table (\w+)/gm)].map(([, name]) => name);
  assert.ok(tables.includes("matches"));
  const bounded = Object.keys(BOUNDS).map((subject) => subject.split(" ")[1]);
  assert.deepEqual([...undocumented([...tables, ...bounded], BOUNDS, readPages())], []);
});
