// Each check of the judge fails on a run with its fault.

import assert from "node:assert/strict";
import { test } from "node:test";
import { judge } from "./judge.mjs";
import { heldTogether } from "./watch.mjs";

/** @import { Run } from "./judge.mjs" */

const [gem, soldGem, crown, sword] = [
  { kind: "gem", id: "g1" },
  { kind: "gem", id: "g2" },
  { kind: "crown", id: "c" },
  { kind: "sword", id: "s" },
];

/** @returns {any} Ana is seated with a sword, and her stored hero is outdated. Ben is logged out with a gem. */
function goodRun() {
  const empty = { spawned: [], ground: [], bags: [], doors: 2, trades: 1 };
  /** @type {(name: string, isLive: boolean, books: object) => import("./judge.mjs").Books["zones"][0]} */
  const zone = (name, isLive, books) => ({ id: name, name: `w/${name}`, status: "", isLive, books: { ...empty, ...books } });
  /** @type {Run} */
  const run = {
    ...{ bots: 2, gift: 10, samples: 9, hasRecovered: true, twoSeats: [], between: [], crashes: [], undone: [], story: [], errors: [] },
    books: {
      zones: [
        zone("meadow", true, { spawned: [gem, soldGem], bags: [{ player: "ana", bag: [sword] }] }),
        zone("dungeon-1", false, { spawned: [crown], ground: [crown] }),
        zone("dungeon-2", false, {}),
      ],
      heroes: [
        { player: "ana", bag: [gem] },
        { player: "ben", bag: [gem] },
      ],
      deals: [
        { id: "s", amount: -30 },
        { id: "g2", amount: 5 },
      ],
      ...{ gold: 25, firstGold: 20, prices: { gem: 5, sword: 30, crown: 50 } },
    },
  };
  return JSON.parse(JSON.stringify(run));
}

/** @type {[string, string[], (run: any) => unknown][]} */
const CASES = [
  ["a good run", [], () => {}],
  ["a thing in a bag and on the ground", ["doubled", "gold"], ({ books }) => books.zones[0].books.ground.push(sword)],
  ["a sold thing in a bag", ["doubled", "gold"], ({ books }) => books.heroes[1].bag.push(soldGem)],
  ["a gem that is gone", ["lost", "gold"], ({ books }) => books.heroes[1].bag.pop()],
  ["a charge without its sword", ["charge", "gold"], ({ books }) => books.zones[0].books.bags[0].bag.pop()],
  ["a sword without its charge", ["source", "run"], ({ books }) => books.deals.shift()],
  ["a sword that is charged twice", ["source"], ({ books }) => books.deals.push(books.deals[0])],
  ["gold from nowhere", ["gold"], ({ books }) => books.gold++],
  ["a zone without a result", ["zone"], ({ books }) => Object.assign(books.zones[2], { books: null })],
  ["an end without leave", ["leave"], ({ books }) => books.zones[2].books.bags.push({ player: "ben", bag: [] })],
  ["two seats", ["seats"], (run) => run.twoSeats.push("ana")],
  ["a stranded player", ["between"], (run) => run.between.push("ana")],
  ["a world that stays down", ["recovery"], (run) => Object.assign(run, { hasRecovered: false })],
  ["a node that ends by itself", ["crash"], (run) => run.crashes.push("node-1")],
  ["idle bots", ["run"], (run) => Object.assign(run, { bots: 100 })],
  ["an act that never succeeds", ["run"], (run) => run.undone.push("move")],
];

for (const [name, checks, spoil] of CASES) {
  test(`${name} fails ${checks.join(" and ") || "no check"}`, () => {
    const run = goodRun();
    spoil(run);
    assert.deepEqual([...new Set(judge(run).map(({ check }) => check))], checks);
  });
}

test("two seats count only if both are in two samples in a row", () => {
  const [town, meadow] = ["town", "meadow"].map((zone) => ({ player: "ana", match: zone, zone, seat: "1" }));
  assert.deepEqual(heldTogether([town], [town, meadow]), []);
  assert.deepEqual(heldTogether([town, meadow], [{ ...town, seat: "2" }, meadow]), []);
  assert.deepEqual(heldTogether([town, meadow], [town, meadow]), [[town, meadow]]);
});
