// Each check of judge.mjs fails on a run that has its fault, and on nothing else.

import assert from "node:assert/strict";
import { test } from "node:test";
import { judge } from "./judge.mjs";

const event = (type, data) => [JSON.stringify({ type, data })];
const race = (id) => ({ id, player: "ben", winner: "ben", region: "us", over: "ended", hasAskedToWin: true, from: 0, to: 30 });
const prize = (id) => [
  { owner: "ben", amount: 10, reason: "race", source: `match:${id}` },
  { owner: "ben", amount: 1, reason: "cup", source: `match:${id}` },
];

/**
 * Returns a sample run without faults. Ana has won a round of cards and bought a card back. Ben has won two races, of which the first was
 * confirmed late.
 */
const goodRun = () => ({
  regions: ["us"],
  races: [{ ...race("r"), commits: "unconfirmed", settled: "written" }, race("s")],
  webhooks: { m: event("round.won", { winner: "ana" }), r: event("race.won", { match: "r" }), s: event("race.won", { match: "s" }) },
  record: {
    spans: [{ what: "cut of us", from: 10, to: 20 }],
    matches: { m: { wins: { ana: 1 }, losses: [] } },
    purchases: [{ player: "ana", reason: "blue", price: 10, answer: "bought" }],
    ...{ requests: [], credits: [], newcomers: [], erased: {}, faults: [] },
  },
  books: {
    lines: [
      ...prize("r"),
      ...prize("s"),
      { owner: "ana", amount: 10, reason: "won", source: "match:m" },
      { owner: "ana", amount: -10, reason: "blue" },
    ],
    matches: ["r", "s", "m"].map((id) => ({ id, status: "ended" })),
    wins: [{ owner: "ana", score: 1 }],
    backs: [{ owner: "ana", back: "blue" }],
    ...{ totals: { start: 0 }, filledGold: 0, uneven: [], erased: [], jobs: [] },
  },
});

function check(name, expected, spoil) {
  test(name, () => {
    const run = goodRun();
    spoil(run);
    run.books.totals.gold ??= run.books.lines.reduce((sum, { amount }) => sum + amount, 0);
    assert.deepEqual([...new Set(judge(run).map(({ check }) => check))], expected);
  });
}

check("a good run passes", [], () => {});
check("a confirmed win must be paid", ["unpaid"], ({ books }) => books.lines.splice(2, 2));
check("a win that was only announced must be paid too", ["unpaid"], ({ books, races }) => {
  books.lines.splice(0, 2);
  races[0].settled = undefined;
});
check("a prize is paid once", ["prize"], ({ books }) => books.lines.push(...prize("r")));
check("a prize is paid whole", ["prize"], ({ books }) => books.lines.shift());
check("a prize goes to the winner", ["prize"], ({ books }) => Object.assign(books.lines[0], { owner: "cy" }));
check("a prize needs a race", ["prize"], ({ books }) => books.lines.push(...prize("t")));
check("a player hears what became of a win", ["untold"], ({ races }) => Object.assign(races[0], { settled: undefined }));
check("a win that is paid is not called lost", ["untold"], ({ races }) => Object.assign(races[0], { settled: "lost" }));
check("a prize has a webhook", ["webhook"], ({ webhooks }) => delete webhooks.r);
check("a prize's webhook has one id", ["webhook"], ({ webhooks }) => Object.assign(webhooks, { again: webhooks.r }));
check("no race is lost for its player", ["match"], ({ races }) => Object.assign(races[0], { over: "lost" }));
check("no race is lost in the database", ["match"], ({ books }) => Object.assign(books.matches[0], { status: "lost" }));
check("no table is lost", ["match"], ({ books }) => books.matches.pop());
check("no race hangs", ["hang"], ({ races }) => Object.assign(races[0], { over: undefined, hangs: true }));
check("the counters agree with the ledger", ["books"], ({ books }) => Object.assign(books.totals, { gold: 1 }));
check("a purchase is charged once", ["books"], ({ books }) => books.lines.push(books.lines.at(-1)));
check("each region plays through each fault", ["region"], ({ regions }) => regions.push("ap"));
check("the shop must have sold something", ["run"], ({ books, record }) => [books.lines.pop(), record.purchases.pop()]);
