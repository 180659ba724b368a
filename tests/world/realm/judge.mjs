// Decides whether a run of `scripts/chaos realm` has passed. The checks are pure functions, and judge.test.mjs tests that each can fail.

import { groupBy } from "../../launch/judge.mjs";

/** @typedef {{ kind: string, id: string }} Thing */
/** @typedef {{ player: string, bag: Thing[] }} Bag */
/** @typedef {{ spawned: Thing[], ground: Thing[], bags: Bag[], doors: number, trades: number }} ZoneBooks */
/**
 * @typedef {object} Books
 * @property {{ id: string, name: string, status: string, isLive: boolean, books: ZoneBooks | null }[]} zones
 * @property {Bag[]} heroes What the gate would load.
 * @property {{ id: string, amount: number }[]} deals The ledger's purchases and sales, each with the id of its thing.
 * @property {number} gold The sum of all counters.
 * @property {number} firstGold What each player begins with.
 * @property {Record<string, number>} prices
 */
/**
 * @typedef {object} Run
 * @property {number} bots
 * @property {number} gift The gold that the operator has given them.
 * @property {Books} books
 * @property {number} samples
 * @property {string[]} twoSeats
 * @property {boolean} hasRecovered
 * @property {string[]} between
 * @property {string[]} crashes
 * @property {string[]} undone
 * @property {string[]} story
 * @property {string[]} errors
 */
/** @typedef {{ check: string, text: string }} Violation */

/** When all nodes and zones run again, every player is in a zone within this time. */
export const ARRIVAL_MS = 10_000;
/** The minimum number of transfers (`doors`), trades and purchases per bot that a run must reach. */
const SHARES_MIN = { doors: 1, trades: 0.1, purchases: 0.3 };
const COUNTS_MIN = { dungeons: 2, samples: 5 };

/** @type {(run: Run) => Violation[]} */
export function judge(run) {
  return [...countThings(run.books, run.gift), ...seats(run), ...effort(run)].map(([check, text]) => ({ check, text }));
}

/** @param {Pick<Run, "books" | "samples">} run */
export function activity({ books: { zones, deals }, samples }) {
  const total = (/** @type {(books: ZoneBooks) => number} */ of) => sum(zones.map(({ books }) => (books ? of(books) : 0)));
  const purchases = deals.filter(({ amount }) => amount < 0).length;
  return {
    doors: total(({ doors }) => doors),
    trades: total(({ trades }) => trades),
    purchases,
    dungeons: zones.filter(({ name }) => name.includes("/dungeon-")).length,
    items: purchases + total(({ spawned }) => spawned.length),
    samples,
  };
}

/**
 * Checks that every item exists exactly once. An item is spawned by a zone or bought. It must then be in one bag, on one zone's ground, or
 * sold once.
 * @type {(books: Books, gift: number) => Generator<[string, string]>}
 */
export function* countThings(books, gift) {
  const { zones, heroes, deals, gold, firstGold, prices } = books;
  for (const { id, name, status, books } of zones) if (!books) yield ["zone", `${name} (${id}) is ${status}, and has left no result`];

  const spawned = zones.flatMap(({ name, books }) => (books?.spawned ?? []).map((thing) => ({ ...thing, from: `spawned in ${name}` })));
  const bought = deals.filter(({ amount }) => amount < 0).map(({ id }) => ({ id, kind: "sword", from: "charged" }));
  const sold = deals.filter(({ amount }) => amount > 0).map(({ id }) => ({ id, place: "sold" }));
  const kept = [...keptThings(books)];
  const [sources, places] = [
    [...spawned, ...bought],
    [...kept, ...sold],
  ].map((things) => groupBy(things, (/** @type {Thing} */ { id }) => id));
  for (const [id, [{ kind, from }, ...again]] of sources) {
    if (again.length > 0) yield ["source", `the ${kind} ${id} was ${from} ${again.length + 1} times`];
    if (!places.has(id)) yield [from === "charged" ? "charge" : "lost", `the ${kind} ${id} was ${from}, and is nowhere`];
  }
  for (const [id, found] of places) {
    const where = found.map((/** @type {{ place: string }} */ { place }) => place).join(", and ");
    if (found.length > 1) yield ["doubled", `the ${sources.get(id)?.[0].kind ?? "thing"} ${id} is ${where}`];
    if (!sources.has(id)) yield ["source", `the thing ${id} is ${where}, and was neither spawned nor paid for`];
  }

  // The shop buys and sells at one price, so its deals change nobody's wealth.
  const worth = (/** @type {Thing[]} */ things) => sum(things.map(({ kind }) => prices[kind]));
  const [wealth, due] = [gold + worth(kept), firstGold * heroes.length + gift + worth(spawned)];
  if (wealth !== due) yield ["gold", `the gold and all things are worth ${wealth} instead of ${due}`];
}

/**
 * Yields every existing item with its location. A seated player's stored hero is outdated, and does not count. For an ended zone, the
 * items on its ground still count, and those in its bags do not.
 * @type {(books: Books) => Generator<Thing & { place: string }>}
 */
function* keptThings({ zones, heroes }) {
  const seated = new Set();
  for (const { id, name, isLive, books } of zones) {
    for (const thing of books?.ground ?? []) yield { ...thing, place: `on the ground of ${name} (${id})` };
    for (const { player, bag } of isLive && books ? books.bags : []) {
      seated.add(player);
      for (const thing of bag) yield { ...thing, place: `in the bag of ${player} in ${name} (${id})` };
    }
  }
  for (const { player, bag } of heroes)
    if (!seated.has(player)) for (const thing of bag) yield { ...thing, place: `stored with ${player}` };
}

/** @type {(run: Run) => Generator<[string, string]>} */
function* seats({ books, twoSeats, hasRecovered, between, crashes }) {
  for (const text of twoSeats) yield ["seats", text];
  for (const { id, name, isLive, books: own } of books.zones)
    if (!isLive && own?.bags.length) yield ["leave", `${name} (${id}) has ended, and ${own.bags.length} players had no leave`];
  if (!hasRecovered) yield ["recovery", "not all nodes and zones run again"];
  for (const text of between) yield ["between", `after ${ARRIVAL_MS / 1000} s ${text}`];
  for (const text of crashes) yield ["crash", text];
}

/** @type {(run: Pick<Run, "bots" | "books" | "samples">) => Generator<[string, string]>} No check may pass for lack of cases. */
export function* missingCases(run) {
  /** @type {Record<string, number>} */
  const done = activity(run);
  const shares = Object.entries(SHARES_MIN).map(([what, share]) => /** @type {const} */ ([what, Math.ceil(share * run.bots)]));
  for (const [what, least] of [...shares, ...Object.entries(COUNTS_MIN)])
    if (done[what] < least) yield ["run", `${done[what]} ${what} are fewer than ${least}`];
}

/** @type {(run: Run) => Generator<[string, string]>} */
function* effort(run) {
  yield* missingCases(run);
  for (const kind of run.undone) yield ["run", `the operator could not ${kind} a zone`];
}

/** @type {(numbers: number[]) => number} */
const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
