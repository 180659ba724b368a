// Reads everything that exists in the world, for auditing: the live zones' own item records, the results of ended zones, and the
// database's heroes, counters and ledger.

import { until } from "../../rig/waiting.mjs";
import { RULES } from "./game.mjs";

/** @import { Books } from "./judge.mjs" */

/**
 * Reads the items and gold in all zones and in the database. The zones are read before the heroes, so a player who leaves in between is
 * counted in the zone. `count` numbers the readings of a run.
 * @type {(node: import("../../rig/node.mjs").Node, store: import("./stage.mjs").Store, count: number) => Promise<Books>}
 */
export async function readBooks(node, { rows, text }, count) {
  const parse = (/** @type {string | null} */ json) => JSON.parse(json || "null");
  const readZones = async () => {
    const zones = await rows(
      `select id, name, status, ${text("outcome")} as result, ${text("value")} as books from matches
       left join storage on collection = 'books-${count}' and key = id where kind = 'zone'`,
    );
    const unread = zones.filter(({ status, books }) => !books && ["starting", "running"].includes(status));
    for (const { id } of unread) await node.ask("POST", `matches/${id}/signal`, { data: { count } }, 2000);
    return unread.length === 0 ? zones : undefined;
  };
  const zones = await until("each live zone writes its books", readZones, 20_000);
  const heroes = await rows(`select owner as player, ${text("value")} as hero from storage where collection = 'heroes'`);
  return {
    zones: zones.map(({ id, name, status, result, books }) => ({
      id,
      name,
      status,
      isLive: Boolean(books),
      books: parse(books ?? result),
    })),
    heroes: heroes.map(({ player, hero }) => ({ player, bag: parse(hero).bag })),
    deals: await rows("select reason as id, amount from ledger where name = 'gold' and reason is not null"),
    gold: (await rows("select value from counters where name = 'gold'")).reduce((sum, { value }) => sum + value, 0),
    firstGold: RULES.FIRST_GOLD,
    prices: RULES.PRICES,
  };
}
