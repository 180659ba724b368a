// Tests that each check of judge.mjs fails on a run with its fault, and on no other run.

import assert from "node:assert/strict";
import { test } from "node:test";
import { judge } from "./judge.mjs";

const many = (count, request) => Array.from({ length: count }, () => ({ kind: "move", ...request }));
const roundWon = JSON.stringify({ type: "round.won", data: { winner: "ana" } });
const matchEnded = JSON.stringify({ type: "match.ended", data: { match: "m" } });

/**
 * Returns the data of a run that passes all checks. Ana has won a round and bought a card back. Ben's first purchase was refused. Cy was
 * erased.
 */
const goodRun = () => ({
  isTimed: true,
  webhooks: { w1: [roundWon, roundWon], w2: [matchEnded] },
  record: {
    spans: [
      { what: "quiet", from: 0, to: 100 },
      { what: "launch", from: 100, to: 1000 },
      { what: "kill", from: 500, to: 600 },
    ],
    requests: [...many(100, { from: 1, to: 11 }), ...many(2000, { from: 200, to: 230 }), { kind: "operator: console", from: 200, to: 400 }],
    matches: { m: { wins: { ana: 1, ben: 0 }, isUnsure: false, losses: [] } },
    purchases: [
      { player: "ana", reason: "blue", price: 10, answer: "bought" },
      { player: "ben", reason: "stale", price: 100, answer: "refused" },
      { player: "ben", reason: "fresh", price: 100, answer: "bought" },
    ],
    credits: [{ player: "ben", amount: 200 }],
    newcomers: ["ben"],
    erased: { cy: { gold: 30, isDone: true } },
    faults: [],
  },
  books: {
    filledGold: 40,
    totals: { gold: 160, start: 10, scores: 3, counted: 3 },
    uneven: [],
    lines: [
      { owner: "ana", amount: 10, reason: "won", source: "match:m" },
      { owner: "ana", amount: -10, reason: "blue" },
      { owner: "ben", amount: 50, reason: "welcome" },
      { owner: "ben", amount: 200, reason: "credit" },
      { owner: "ben", amount: -100, reason: "fresh" },
    ],
    wins: [{ owner: "ana", score: 1 }],
    backs: [{ owner: "ana", back: "blue" }],
    matches: [{ id: "m", status: "ended" }],
    jobs: [],
    erased: [{ player: "cy" }],
    remains: [],
  },
});

/** Adds a line to the ledger, and its gold to the counters. */
function book({ books }, line) {
  books.lines.push(line);
  books.totals.gold += line.amount;
}

const CASES = [
  ["a good run", [], () => {}],
  ["failures and waits in a pause", [], ({ record }) => record.requests.push(...many(500, { from: 490, to: 900, error: "timeout" }))],
  ["two failures in 2,003 requests", [], ({ record }) => record.requests.push(...many(2, { from: 700, to: 701, error: "unavailable" }))],
  ["three failures", ["success"], ({ record }) => record.requests.push(...many(3, { from: 700, to: 701, error: "unavailable" }))],
  ["a p99 above three times the quiet one", ["time"], ({ record }) => record.requests.push(...many(21, { from: 700, to: 731 }))],
  [
    "slow requests of the short form",
    [],
    (run) => Object.assign(run, { isTimed: false }).record.requests.push(...many(99, { from: 101, to: 499 })),
  ],
  ["a refused purchase that is charged", ["refused"], (run) => book(run, { owner: "ben", amount: -100, reason: "stale" })],
  ["a purchase that is charged twice", ["books"], (run) => book(run, { owner: "ana", amount: -10, reason: "blue" })],
  ["a purchase for free", ["books"], ({ record }) => record.purchases.push({ player: "ana", reason: "plum", price: 30, answer: "bought" })],
  ["a back that is paid and not owned", ["books"], ({ books }) => books.backs.pop()],
  ["a second welcome", ["books"], (run) => book(run, { owner: "ben", amount: 50, reason: "welcome" })],
  ["a welcome of nobody", ["books"], (run) => book(run, { owner: "dee", amount: 50, reason: "welcome" })],
  ["gold without a line", ["books"], ({ books }) => books.totals.gold++],
  ["a first line that is gone", ["books"], ({ books }) => books.totals.start--],
  ["a counter that differs from its ledger", ["books"], ({ books }) => books.uneven.push({ owner: "ana", value: 1, sum: 2 })],
  ["ranks that count wrongly", ["books"], ({ books }) => books.totals.counted++],
  ["a round that is paid twice", ["prize", "webhook"], (run) => book(run, run.books.lines[0])],
  ["a round that is not paid", ["prize"], ({ record }) => record.matches.m.wins.ben++],
  ["a prize for the loser", ["prize"], ({ record }) => Object.assign(record.matches.m.wins, { ana: 0, ben: 1 })],
  ["a prize for an abandoned round", [], ({ record }) => Object.assign(record.matches.m, { wins: {}, isUnsure: true })],
  ["a win that the board lacks", ["prize"], ({ books }) => books.wins.pop()],
  ["a webhook with two bodies", ["webhook"], ({ webhooks }) => webhooks.w2.push(`${matchEnded} `)],
  ["a round under two ids", ["webhook"], ({ webhooks }) => Object.assign(webhooks, { w3: [roundWon] })],
  ["an end under two ids", ["webhook"], ({ webhooks }) => Object.assign(webhooks, { w3: [matchEnded] })],
  ["a job that is left", ["webhook"], ({ books }) => books.jobs.push({ id: "j", kind: "webhook" })],
  ["a match whose row says lost", ["match"], ({ books }) => Object.assign(books.matches[0], { status: "lost" })],
  ["a match without a row", ["match"], ({ books }) => books.matches.pop()],
  ["a match that its players have lost", ["match"], ({ record }) => record.matches.m.losses.push("lost")],
  ["an erasure that leaves a row", ["erasure"], ({ books }) => books.remains.push({ player: "cy", table: "storage" })],
  ["an erasure of somebody else", ["erasure"], ({ books }) => books.erased.push({ player: "ana" })],
  ["a filler that ranks otherwise", ["run"], ({ books }) => Object.assign(books.totals, { misplaced: 1 })],
  ["a bot that asks wrongly", ["run"], ({ record }) => record.requests.push({ kind: "join", from: 1, to: 2, error: "bad_message" })],
  ["a stop that met no purchase", ["run"], ({ record }) => Object.assign(record.purchases[1], { answer: "unknown" })],
];

for (const [name, expected, plant] of CASES) {
  test(`${name}: ${expected.join(", ") || "passes"}`, () => {
    const run = goodRun();
    plant(run);
    assert.deepEqual([...new Set(judge(run).map(({ check }) => check))].sort(), expected);
  });
}
