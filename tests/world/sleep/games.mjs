// Sleeping games of the template `turn-based`: some are played, and the others are copies of their rows.

import { sync } from "../../launch/client.mjs";
import { inTime, sleep, until } from "../../rig/waiting.mjs";

/** @import { Subject } from "./subject.mjs" */
/** @typedef {{ id: string, player: any }} Played */

const MODULE = "template-game";
const PAIRS = 20;

/** Ten of the board's lines. */
const LINES = [1, 3, 5, 19, 21, 23, 37, 39, 41, 43];

/** All tables in which a sleeping game has a row. `copyGames` checks that. */
const TABLES = ["matches", "sleepers", "match_players"];
const OTHER_TABLES = ["saves", "images", "journals", "recordings", "match_logs", "applied_effects", "names"];

/** @type {(subject: Subject, players: any[]) => Promise<Played>} Two players draw some lines, and leave the game to sleep. */
async function playOne({ node }, players) {
  const { match: id } = await node.ask("POST", "matches", { module: MODULE });
  const matches = [await players[0].join(id), await players[1].join(id)];
  const synced = await sync(matches[0]);
  /** @type {(isSo: () => unknown) => Promise<unknown>} */
  const shown = (isSo) => inTime(30_000, new Promise((resolve) => (isSo() ? resolve(0) : synced.subscribe(() => isSo() && resolve(0)))));
  await shown(() => synced.state.turn);
  for (const line of LINES) {
    matches.find(({ seat }) => seat === synced.state.turn).send({ type: "draw", line });
    await shown(() => synced.state.board[line]);
  }
  for (const match of matches) await match.detach();
  await until("the game sleeps", () => node.ask("POST", `matches/${id}/sleep`, {}));
  return { id, player: players[0] };
}

/** @type {(subject: Subject, count: number) => Promise<Played[]>} */
export async function playGames(subject, count) {
  /** @type {Played[]} */
  const played = [];
  const lane = async (/** @type {unknown} */ _, /** @type {number} */ first) => {
    const players = [await subject.player(`${first}a`), await subject.player(`${first}b`)];
    for (let at = first; at < count; at += PAIRS) played[at] = await playOne(subject, players);
  };
  await Promise.all(Array.from({ length: PAIRS }, lane));
  return played;
}

/** @type {(id: string) => string} SQL for the id of copy `n`, from 1000 up. Its last four characters never begin as the original's do. */
const copied = (id) => `substr(${id}, 1, 22) || (n + case substr(${id}, 23, 1) when '1' then 1000 else 0 end)`;

/**
 * Copies each game's rows `times` times, with other ids and players, and returns the bytes that a copy takes. No copy is ever woken.
 * @type {(subject: Subject, times: number) => Promise<number>}
 */
export async function copyGames(subject, times) {
  const games = `select id from matches where module = '${MODULE}'`;
  for (const table of OTHER_TABLES) {
    if (await subject.number(`select count(*) from ${table} where match_id in (${games})`)) throw new Error(`a game has rows in ${table}`);
  }
  await subject.run(`create table played as ${games}`);
  const before = await subject.databaseBytes();
  const numbers = `with recursive copies (n) as (select 1000 union all select n + 1 from copies where n < ${999 + times})`;
  for (const table of TABLES) {
    const [columns, key] = [await subject.columns(table), table === "matches" ? "id" : "match_id"];
    const values = columns.map((column) => ([key, "player"].includes(column) ? copied(column) : column));
    const rows = `select ${values} from ${table}, copies where ${key} in (select id from played) order by ${key}, n`;
    await subject.run(`${numbers} insert into ${table} (${columns}) ${rows}`);
  }
  const bytes = ((await subject.databaseBytes()) - before) / (times * (await subject.number("select count(*) from played")));
  await subject.run("drop table played");
  if (subject.store.server) await subject.run("vacuum analyze");
  return bytes;
}

/** @type {(played: Played[]) => Promise<{ from: number, to: number }[]>} Times a join of each game, up to its first state. */
export async function visitGames(played) {
  const visits = [];
  for (const { id, player } of played) {
    const from = performance.now();
    const match = await player.join(id);
    const { state } = await sync(match);
    visits.push({ from, to: performance.now() });
    if (!LINES.every((line) => state.board[line])) throw new Error(`the game ${id} has lost a move`);
    await match.detach();
    await sleep(10);
  }
  return visits;
}
