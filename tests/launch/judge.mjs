// Decides whether a seed has passed, from the recorded requests, the database's contents and the webhooks. It is pure, and judge.test.mjs
// shows that each check can fail.

import { GOLD } from "./game.mjs";

export const SUCCESS_MIN = 0.999;
export const SLOWER_MAX = 3;
/** The kinds of disruption during which requests may fail or wait. */
const PAUSES = ["stop", "kill"];

const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
const overlaps = (request, span) => request.from <= span.to && request.to >= span.from;

export function groupBy(items, keyOf) {
  const groups = new Map();
  for (const item of items) {
    const key = keyOf(item);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(item);
  }
  return groups;
}

/** Returns the request duration at the quantile `share`, from 0 to 1. */
export function percentile(requests, share) {
  return requests.map(({ from, to }) => to - from).sort((a, b) => a - b)[Math.ceil(requests.length * share) - 1] ?? 0;
}

/**
 * Whether a request was a player's and not the operator's. Only those are timed, because the quiet phase has no operator requests to
 * compare with. The operator's must still succeed.
 */
export const isPlayers = ({ kind }) => !kind.startsWith("operator");

/** Labels each request with the disruptions that it overlapped, and computes the success rate and latencies that have limits. */
export function measure({ requests, spans }) {
  const [quietSpan, launch] = ["quiet", "launch"].map((name) => spans.find(({ what }) => what === name));
  const quiet = quietSpan ? requests.filter(({ from, to }) => from >= quietSpan.from && to <= quietSpan.to) : [];
  const all = requests
    .filter((request) => launch && overlaps(request, launch))
    .map((request) => {
      const met = spans.filter((span) => span !== quietSpan && span !== launch && overlaps(request, span)).map(({ what }) => what);
      const pause = PAUSES.find((what) => met.includes(what));
      return { ...request, isPaused: !!pause, during: pause ?? ([...new Set(met)].sort().join(" + ") || "between") };
    });
  const counted = all.filter(({ isPaused }) => !isPaused);
  const failed = counted.filter(({ error }) => error).length;
  return {
    quiet,
    all,
    counted,
    failed,
    success: 1 - failed / counted.length,
    quietP99: percentile(quiet, 0.99),
    p99: percentile(counted.filter(isPlayers), 0.99),
  };
}

function* service(record) {
  const { counted, failed, success, quietP99, p99 } = measure(record);
  if (!(success >= SUCCESS_MIN)) yield ["success", `${failed} of ${counted.length} honest requests have failed`];
  if (!(p99 <= SLOWER_MAX * quietP99)) yield ["time", `the p99 is ${p99.toFixed(1)} ms, and was ${quietP99.toFixed(1)} ms when quiet`];
}

export function* totals(record, { totals, uneven, lines, erased, filledGold }) {
  for (const { owner, value, sum } of uneven) yield ["books", `the counter of ${owner} is ${value}, and its ledger adds up to ${sum}`];
  const start = filledGold - sum(erased.map(({ player }) => record.erased[player]?.gold ?? 0));
  if (totals.start !== start) yield ["books", `the players began with ${start} gold, and the ledger says ${totals.start}`];
  const expected = start + sum(lines.map(({ amount }) => amount));
  if (totals.gold !== expected) yield ["books", `the counters hold ${totals.gold} gold instead of ${expected}`];
  if (totals.misplaced > 0) yield ["run", `the nodes have placed ${totals.misplaced} scores otherwise than fill.sql does`];
  if (totals.scores !== totals.counted) yield ["books", `the ranks count ${totals.counted} scores of ${totals.scores}`];
}

/** Checks that every ledger line other than a prize has a recorded cause, and that every recorded cause has its line. Yields the faults. */
export function* payments(record, { lines, backs }) {
  const isKept = ({ player }) => !record.erased[player];
  const unexplained = groupBy(
    lines.filter(({ owner, reason }) => reason !== "won" && !record.erased[owner]),
    ({ owner, reason }) => `${owner} for ${reason}`,
  );
  const take = (key) => {
    const found = unexplained.get(key) ?? [];
    unexplained.delete(key);
    return found.map(({ amount }) => amount);
  };
  const owned = new Set(backs.map(({ owner, back }) => `${owner} for ${back}`));
  for (const [key, tries] of groupBy(record.purchases.filter(isKept), ({ player, reason }) => `${player} for ${reason}`)) {
    const [charged, answers, { price, reason }] = [take(key), tries.map(({ answer }) => answer), tries[0]];
    const isPaid = charged.join() === `${-price}`;
    if (answers.every((answer) => answer === "refused") && charged.length > 0) yield ["refused", `${key} was refused, and is charged`];
    else if (!isPaid && (charged.length > 0 || answers.includes("bought"))) yield ["books", `${key} costs ${price}, and has [${charged}]`];
    else if (GOLD.backs[reason] && owned.has(key) !== isPaid) yield ["books", `${key}: the back and its payment disagree`];
  }
  const welcomes = record.newcomers.map((player) => ({ player, reason: "welcome", amount: GOLD.welcome }));
  for (const { player, reason = "credit", amount } of [...welcomes, ...record.credits].filter(isKept)) {
    const paid = take(`${player} for ${reason}`);
    if (paid.join() !== `${amount}`) yield ["books", `${player} is owed ${amount} as ${reason}, and has [${paid}]`];
  }
  // A sign-in that has failed may have opened its account.
  let unanswered = record.requests.filter(({ kind, error }) => kind === "sign in, new" && error).length;
  for (const [key, found] of unexplained) {
    const isWelcome = found.length === 1 && found[0].reason === "welcome" && found[0].amount === GOLD.welcome;
    if (!isWelcome || unanswered-- <= 0) yield ["books", `nothing explains the ${found.length} lines of ${key}`];
  }
}

/** Checks that each round that the players saw end has exactly one prize, one leaderboard win and one webhook. Yields the faults. */
export function* prizes(record, { lines, wins, jobs }, webhooks) {
  const won = lines.filter(({ reason }) => reason === "won");
  for (const { owner, amount } of won) if (amount !== GOLD.won) yield ["prize", `${owner} has won ${amount} gold in a round`];
  const byMatch = groupBy(won, ({ source }) => source.replace("match:", ""));
  for (const id of new Set([...byMatch.keys(), ...Object.keys(record.matches)])) {
    const { wins = {}, isUnsure } = record.matches[id] ?? {};
    const paid = (byMatch.get(id) ?? []).map(({ owner }) => owner).sort();
    const seen = Object.entries(wins).flatMap(([player, count]) => Array(count).fill(player));
    const isRight = isUnsure ? [0, 1].includes(paid.length - seen.length) : paid.join() === seen.sort().join();
    if (!isRight) yield ["prize", `the rounds of ${id} were won by [${seen}], and paid to [${paid}]`];
  }

  for (const [id, bodies] of Object.entries(webhooks)) if (new Set(bodies).size > 1) yield ["webhook", `${id} has the bodies ${bodies}`];
  for (const { id, kind, error } of jobs) yield ["webhook", `the ${kind} ${id} is not done: ${error}`];
  const events = Object.values(webhooks).map(([body]) => JSON.parse(body));
  const [rounds, ends] = ["round.won", "match.ended"].map((name) => events.filter(({ type }) => type === name));
  for (const [id, told] of groupBy(ends, ({ data }) => data.match)) {
    if (told.length > 1) yield ["webhook", `the end of ${id} has come under ${told.length} ids`];
  }
  const [paid, told] = [groupBy(won, ({ owner }) => owner), groupBy(rounds, ({ data }) => data.winner)];
  const scores = new Map(wins.map(({ owner, score }) => [owner, score]));
  for (const player of new Set([...paid.keys(), ...told.keys(), ...scores.keys()])) {
    const [count, hooks, score] = [paid.get(player)?.length ?? 0, told.get(player)?.length ?? 0, scores.get(player) ?? 0];
    if (hooks !== count) yield ["webhook", `${player} has ${count} prizes and ${hooks} webhooks`];
    if (score !== count) yield ["prize", `${player} has ${count} prizes and ${score} wins on the board`];
  }
}

export function* matches(record, books) {
  const rows = new Map(books.matches.map((row) => [row.id, row]));
  for (const [id, { losses }] of Object.entries(record.matches)) {
    const { status = "without a row", reason } = rows.get(id) ?? {};
    if (!["running", "ended"].includes(status)) yield ["match", `${id} is ${status}${reason ? `: ${reason}` : ""}`];
    else if (losses.length > 0) yield ["match", `${id}: ${losses[0]}`];
  }
}

function* erasures(record, { erased, remains }) {
  const tombstones = new Set(erased.map(({ player }) => player));
  for (const player of tombstones) if (!record.erased[player]) yield ["erasure", `nobody has asked to erase ${player}`];
  for (const [player, { isDone }] of Object.entries(record.erased)) {
    if (isDone && !tombstones.has(player)) yield ["erasure", `${player} is not erased`];
  }
  for (const { player, table } of remains) if (record.erased[player]?.isDone) yield ["erasure", `${player} is still in ${table}`];
}

/** Checks that the run exercised each scenario, because a run in which nothing happened would pass every other check. Yields the faults. */
function* coverage(record, { lines }, webhooks) {
  const answered = (order, wanted) => record.purchases.some(({ reason, answer }) => reason.startsWith(order) && answer === wanted);
  const seen = {
    "no round was paid": lines.some(({ reason }) => reason === "won"),
    "no back was bought": lines.some(({ reason }) => GOLD.backs[reason]),
    "no purchase at the stopped node was refused": answered("stale", "refused"),
    "no purchase succeeded after the stop": answered("fresh", "bought"),
    "no webhook was repeated": Object.values(webhooks).some((bodies) => bodies.length > 1),
    "nobody was erased": Object.values(record.erased).some(({ isDone }) => isDone),
    "the console was not read": record.requests.some(({ kind, error }) => kind === "operator: console" && !error),
  };
  const malformed = record.requests.find(({ error }) => ["bad_message", "bad_request"].includes(error));
  if (malformed) yield ["run", `a node does not understand "${malformed.kind}": ${malformed.message}`];
  for (const [text, isSeen] of Object.entries(seen)) if (!isSeen) yield ["run", text];
}

/** Runs all checks, and returns the faults as `{ check, text }`. Without `isTimed`, the success rate and the latencies are not checked. */
export function judge({ record, books, webhooks, isTimed }) {
  const checks = [totals, payments, prizes, matches, erasures, coverage, ...(isTimed ? [service] : [])];
  return [...record.faults, ...checks.flatMap((check) => [...check(record, books, webhooks)]).map(([check, text]) => ({ check, text }))];
}
