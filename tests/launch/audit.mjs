// Reads what the database holds at the end of a run, in one snapshot.

import { MODULE } from "./game.mjs";
import { goldOf } from "./players.mjs";

/** The tables in which fill.sql and the bots store a player's data, each with the column that holds the player's id. */
const PERSONAL = {
  players: "id",
  credentials: "player",
  storage: "owner",
  counters: "owner",
  ledger: "owner",
  board_scores: "owner",
  relations: "player",
};

/**
 * Returns SQL that encodes a number as sortable bytes, for the rating's sort key as fill.sql builds it. If the nodes build a different
 * key, they do not rank the pre-filled players like their own.
 */
const sorting = (number) => `int8send((${number})::bigint # (1::bigint << 63))`;
const PLACE = `'cards\\000rating\\000'::bytea || ${sorting(0)} || '\\x00'::bytea || ${sorting("~score")} || ${sorting("at")} || convert_to(owner, 'utf8')`;

export async function audit(database, players) {
  const remains = Object.entries(PERSONAL).map(([table, column]) => {
    const where = table === "ledger" ? `namespace = '${MODULE}' and ` : "";
    return `select e.player, '${table}' as "table" from erased_players e
            where exists (select 1 from ${table} t where ${where}t.${column} = e.player)`;
  });
  const books = await database.snapshot({
    totals: `select (select sum(value) from counters) as gold,
                    (select coalesce(sum(amount), 0) from ledger where reason = 'start') as start,
                    (select count(*) from board_scores where place is not null) as scores,
                    (select count(*) from board_scores where board = 'rating' and place <> ${PLACE}) as misplaced,
                    (select coalesce(sum(size), 0) from board_marks) + (select coalesce(sum(change), 0) from board_moves) as counted`,
    uneven: `select owner, c.value, l.sum from counters c
             full join (select namespace, owner, name, sum(amount), count(*) from ledger group by 1, 2, 3) l using (namespace, owner, name)
             where c.value is distinct from l.sum or c.lines is distinct from l.count or c.value < 0 limit 100`,
    lines: "select owner, amount, reason, source from ledger where reason is distinct from 'start'",
    wins: `select owner, sum(score) as score from board_scores where namespace = '${MODULE}' and board = 'wins' group by 1`,
    backs: `select owner, json_array_elements_text(convert_from(value, 'utf8')::json -> 'owned') as back from storage
            where module = '${MODULE}' and owner = any (array(select distinct owner from ledger where reason is distinct from 'start'))`,
    matches: "select id, status, reason from matches",
    jobs: "select id, kind, error from jobs where event = 'round.won' or failed_at is not null",
    erased: "select player from erased_players",
    remains: remains.join(" union all "),
  });
  let filledGold = 0;
  for (let number = 0; number < players; number++) filledGold += goldOf(number);
  return { ...books, totals: books.totals[0], filledGold };
}
