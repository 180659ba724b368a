// Decides whether a seed of `scripts/chaos world` has passed. The checks are pure functions, and judge.test.mjs tests that each can fail.

import { GOLD } from "../../launch/game.mjs";
import { matches, payments, prizes, totals } from "../../launch/judge.mjs";
import { asFaults, isConfirmed, PRIZE, survival, wins } from "../rig/verdicts.mjs";

/** Runs the checks of `scripts/chaos launch` on the game `cards`. They do not know races, so race prizes are filtered out. */
function* cards({ record, books, webhooks }) {
  yield* totals(record, books);
  const own = { ...books, lines: books.lines.filter(({ reason }) => !PRIZE[reason]) };
  for (const check of [payments, prizes, matches]) yield* check(record, own, webhooks);
}

/** Checks that the run exercised enough. A run in which nothing happened would pass every other check. */
function* coverage({ record, books, races, regions }) {
  if (!books.lines.some(({ reason }) => reason === "won")) yield ["run", "no round of cards was paid"];
  if (!books.lines.some(({ reason }) => GOLD.backs[reason])) yield ["run", "no back was bought"];
  for (const region of regions) {
    for (const span of record.spans) {
      const outlasts = (race) => race.region === region && race.from < span.from && race.to > span.to && isConfirmed(race);
      if (!races.some(outlasts)) yield ["region", `no race in ${region} has a confirmed win after playing through: ${span.what}`];
    }
  }
}

/** Runs all checks on a run, and returns the violations as `{ check, text }`. */
export function judge(run) {
  return [...run.record.faults, ...asFaults([cards, survival, wins, coverage].flatMap((check) => [...check(run)]))];
}
