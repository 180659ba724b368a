// The console's page for searching players.

import { withQuery } from "../api.js";
import { read, SLOW_MS } from "../live.js";
import { card, code, filters, heading, loaded, moment, PAGE_LEN, pager, playerLink, table, tabs } from "../parts.js";
import { here } from "../place.js";
import { playerPage, sanctions } from "./player.js";

/** @import { Source } from "../live.js" */

/** @param {string} [id] */
export function playersPage(id) {
  if (id) return playerPage(id);
  const { query } = here().query;
  const search = filters({ query: "Id, or the beginning of a name" }, "Search");
  return [
    heading("Players"),
    tabs([
      ["All", () => card(query ? "Found" : "The newest first", [search, list({ query }, query ? "Nobody was found." : "No players yet.")])],
      ["Banned", () => card("Banned players", list({ only: "banned" }, "Nobody is banned."))],
      ["Muted", () => card("Muted players", list({ only: "muted" }, "Nobody is muted."))],
    ]),
  ];
}

/**
 * @param {{ query?: string, only?: string }} filter
 * @param {string} whenEmpty
 */
function list(filter, whenEmpty) {
  /** @type {Source<{ players: Api.PlayerSummary[], cursor?: string }>} */
  const source = read(withQuery("players", { ...filter, cursor: here().query.cursor, limit: PAGE_LEN }), SLOW_MS);
  return loaded(source, ({ players, cursor }) => [
    table(
      players,
      ({ player }) => player,
      [
        ["Player", (row) => [playerLink(row.player, row.name), " ", sanctions(row)], "wide"],
        ["Id", ({ player }) => code(player)],
        ["Created", ({ created_at }) => moment(created_at)],
        ["Last seen", ({ seen_at }) => moment(seen_at)],
        Boolean(filter.only) && ["Reason", ({ ban, mute }) => (filter.only === "banned" ? ban : mute)?.reason, "wide"],
      ],
      whenEmpty,
    ),
    pager(cursor),
  ]);
}
