// Compares what the pages have shown with the matches' results and the ledger. Pure. Each check yields `[check, text]`.

import { isDeepStrictEqual } from "node:util";
import { groupBy } from "../../launch/judge.mjs";
import { FAULTS, STAGES } from "./plan.mjs";

/**
 * @typedef {object} Lived
 * @property {import("./plan.mjs").Plan} plan
 * @property {import("./plan.mjs").Cell[]} met The faults that have met their stage.
 * @property {string[]} story
 * @property {(import("./page.mjs").Shown & { name: string, who: string, player: string, errors: object[] })[]} tabs Those open at the end.
 * @property {string} [match] The match in which the player has played.
 * @property {string} [stuck] The step that never came.
 * @property {string} [aborted] The press of Play that was aborted.
 * @property {object | null} [during] `game.current()` during play; null if it never answered.
 * @property {object | null} [after] `game.current()` after the end.
 *
 * @typedef {{ id: string, status: string, result?: { life: number, joins: object[], absent: string[], state: object } }} Row
 * @typedef {{ player: string, match: string, reason: string }} Fee
 * @typedef {{ lives: Lived[], matches: Row[], fees: Fee[], crashes: string[], upgraded: number }} Run
 * @typedef {{ life?: number, check: string, text: string }} Violation
 * @typedef {(life: Lived, rows: Row[]) => Iterable<[string, string]>} Check
 */

const show = JSON.stringify;

/** @type {(run: Run) => Violation[]} */
export function judge(run) {
  const rows = groupBy(run.matches, ({ result }) => result?.life);
  const fees = groupBy(run.fees, ({ match }) => match);
  const of = (life, found) => [...found].map(([check, text]) => ({ life, check, text }));
  const checked = (life) => [arrival, views, seats, current].flatMap((check) => [...check(life, rows.get(life.plan.number) ?? [])]);
  return [
    ...run.lives.flatMap((life) => of(life.plan.number, checked(life))),
    ...run.matches.flatMap((row) => of(row.result?.life, ledger(row, fees.get(row.id) ?? []))),
    ...of(undefined, wholeness(run)),
  ];
}

/** @type {(lives: Lived[], stage: string, fault: string) => number} */
export const timesMet = (lives, stage, fault) => lives.filter(({ met }) => met.some((m) => m.stage === stage && m.fault === fault)).length;

/** @type {Check} Both have played in one match, and heard its end. */
function* arrival({ plan, stuck, tabs, match, aborted }, rows) {
  if (stuck) return yield ["stranded", stuck];
  if (!rows.some(({ id }) => id === match)) yield ["stranded", `${match} has no result`];
  if (!aborted && rows.some(({ result }) => result.absent.length > 0)) yield ["stranded", "a reserved seat was given up"];
  for (const tab of tabs) {
    const { stage, fault } = (tab.who === "player" && plan.page) || {};
    // Of two pages one plays on. The other may lose its ticket, its join or its seat to that one.
    const isSuperseded = tabs.some((other) => other !== tab && other.who === tab.who && other.over === "ended");
    // A page that opens during the end may find the match over.
    const isLate = stage === "end" && tab.name === "player 2";
    const ends = ["ended", ...(isSuperseded ? ["replaced"] : []), ...(stage === "end" && fault === "abort" ? ["left"] : [])];
    const excuses = [
      ...(isSuperseded ? ["queue.expired", "forbidden"] : []),
      ...(isLate || tab.over === "replaced" ? ["match.closed"] : []),
    ];
    const error = tab.errors.find(({ retry }) => !retry);
    if (error && !excuses.includes(error.code)) yield ["stranded", `${tab.name} was refused with ${error.code}`];
    if (!tab.match && (error || isLate)) continue;
    if (tab.match !== match) yield ["stranded", `${tab.name} was in ${tab.match}, and not in ${match}`];
    else if (!ends.includes(tab.over)) yield ["stranded", `the match of ${tab.name} was over as ${tab.over}`];
  }
}

/** @type {Check} A page whose player is seated at the end shows what the server had. */
function* views({ tabs }, rows) {
  for (const tab of tabs.filter(({ over }) => over === "ended")) {
    const state = rows.find(({ id }) => id === tab.match)?.result.state;
    const roster = Object.fromEntries(Object.entries(state?.seats ?? {}).map(([seat, { id }]) => [seat, id]));
    if (!Object.values(roster).includes(tab.player)) continue;
    if (roster[tab.seat] !== tab.player) yield ["roster", `${tab.name} takes seat ${tab.seat} for its own, of ${show(roster)}`];
    if (!isDeepStrictEqual(tab.roster, roster)) yield ["roster", `${tab.name} shows ${show(tab.roster)}, and not ${show(roster)}`];
    if (!isDeepStrictEqual(tab.state, state)) yield ["state", `${tab.name} shows ${show(tab.state)}, and not ${show(state)}`];
  }
}

/** @type {Check} Each call of `join` was wanted, and knew its player. */
function* seats({ plan, match, aborted }, rows) {
  for (const { id, result } of rows) {
    for (const [at, join] of result.joins.entries()) {
      const title = `seat ${join.seat} of ${id} (${join.press})`;
      const before = result.joins.slice(0, at).findLast((other) => other.id === join.id);
      if (join.isEarly) yield ["start", `${title} was given before start had returned`];
      if (join.team !== join.due) yield ["team", `${title} has team ${join.team}, and not ${join.due}`];
      if (before?.left === "timed-out" && join.previousSeat !== before.seat)
        yield ["team", `${title} follows seat ${before.seat}, and join heard of ${join.previousSeat}`];
      if (before && !before.left) yield ["fee", `${title} is its player's second`];
      if (join.press !== aborted) {
        if (match && id !== match) yield ["fee", `${title} was paid for, and the duel was in ${match}`];
      } else if (plan.page.stage !== "play") yield ["fee", `${title} was paid for after its abort`];
      else if (!join.left) yield ["fee", `${title} was kept after its abort`];
    }
  }
}

/** @type {Check} */
function* current({ match, during, after }) {
  const listed = (said) => said && Object.entries(said).flatMap(([list, items]) => items.map((item) => `${list} ${item.match}`));
  if (during !== undefined && !isDeepStrictEqual(listed(during), [`seats ${match}`])) yield ["current", `during play: ${show(during)}`];
  if (after !== undefined && !isDeepStrictEqual(listed(after), [])) yield ["current", `after the end: ${show(after)}`];
}

/** @type {(row: Row, fees: Fee[]) => Iterable<[string, string]>} */
function* ledger({ id, status, result }, fees) {
  const paid = fees.map(({ player, reason }) => `${reason} ${player}`).sort();
  const due = (result?.joins ?? []).map((join) => `seat-${join.seat} ${join.id}`).sort();
  if (!isDeepStrictEqual(paid, due)) yield ["fee", `${id} (${status}) has charged [${paid}] for [${due}]`];
}

/** @type {(run: Run) => Iterable<[string, string]>} */
function* wholeness({ lives, crashes, upgraded }) {
  for (const text of crashes) yield ["crash", text];
  if (upgraded === 0) yield ["run", "no match was upgraded"];
  for (const stage of STAGES) for (const fault of FAULTS) if (!timesMet(lives, stage, fault)) yield ["run", `no ${fault} has met ${stage}`];
}
