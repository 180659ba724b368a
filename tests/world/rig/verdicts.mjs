// The checks of races (matches of race.ts) that `scripts/chaos world` and `failover` share. They are pure, and yield `[check, text]`.

import { groupBy } from "../../launch/judge.mjs";

/** The lines of a race's prize in the ledger: their amounts by reason. */
export const PRIZE = { cup: 1, race: 10 };

export const isAnnounced = ({ over, winner, player }) => over === "ended" && winner === player;
export const isConfirmed = (race) => isAnnounced(race) && (!race.commits || race.settled === "written");
export const isUnsettled = ({ commits, settled }) => commits === "unconfirmed" && !settled;

export const eventsOf = (webhooks) => Object.values(webhooks).map(([body]) => JSON.parse(body));

function title({ id, durability, region, from }) {
  return `the ${durability} race ${id}${region ? ` in ${region}` : ""} from ${(from / 1000).toFixed(0)} s`;
}

/** Checks that every race kept running until its player won it. */
export function* survival({ races, books }) {
  const rows = new Map(books.matches.map((row) => [row.id, row]));
  for (const race of races) {
    const { status = "missing", reason } = rows.get(race.id) ?? {};
    if (race.hangs) yield ["hang", `${title(race)} has stopped answering; its row is ${status}`];
    else if (!isAnnounced(race)) yield ["match", `${title(race)} was not won but ${race.over}; its row is ${status}`];
    else if (status !== "ended") yield ["match", `${title(race)} was won, and its row is ${status}${reason ? `: ${reason}` : ""}`];
  }
}

/**
 * Checks that every win that a player was told of is paid in full and once, that the player is told of the payment, and that nothing else
 * is paid.
 */
export function* wins({ races, books, webhooks }) {
  const paid = groupBy(
    books.lines.filter(({ reason }) => PRIZE[reason]),
    ({ source }) => source.replace("match:", ""),
  );
  const told = groupBy(
    eventsOf(webhooks).filter(({ type }) => type === "race.won"),
    ({ data }) => data.match,
  );
  for (const race of races) {
    const lines = (paid.get(race.id) ?? []).map(({ owner, reason, amount }) => `${reason} ${amount} ${owner}`).sort();
    const due = Object.entries(PRIZE).map(([reason, amount]) => `${reason} ${amount} ${race.player}`);
    const hooks = told.get(race.id)?.length ?? 0;
    paid.delete(race.id);
    if (lines.length === 0) {
      if (isAnnounced(race))
        yield ["unpaid", `${title(race)} was ${isConfirmed(race) ? "confirmed" : "announced"} as won, and is not paid`];
      continue;
    }
    if (!race.hasAskedToWin || lines.join() !== due.join()) yield ["prize", `${title(race)} has paid [${lines}]`];
    if (hooks !== 1) yield ["webhook", `the prize of ${title(race)} has come under ${hooks} ids`];
    if (isAnnounced(race) && !isConfirmed(race))
      yield ["untold", `${title(race)} is paid, and its player last heard ${race.settled ?? race.commits}`];
  }
  for (const id of paid.keys()) yield ["prize", `${id} has paid a prize, and nobody has played it`];
}

export const asFaults = (found) => found.map(([check, text]) => ({ check, text }));
