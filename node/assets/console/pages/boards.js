// The console's pages for leaderboards and their scores.

import { ask, button } from "../actions.js";
import { call, path, withQuery } from "../api.js";
import { count, number, time } from "../format.js";
import { preview } from "../json.js";
import { read, SLOW_MS } from "../live.js";
import { card, filters, heading, isId, link, loaded, moment, PAGE_LEN, pager, playerLink, quiet, table } from "../parts.js";
import { go, here } from "../place.js";

/** @import { Source } from "../live.js" */

/**
 * @param {string} [namespace]
 * @param {string} [board]
 */
export function boardsPage(namespace, board) {
  if (namespace && board) return boardPage(namespace, board);
  /** @type {Source<{ leaderboards: Api.Board[] }>} */
  const source = read("leaderboards", SLOW_MS);
  const rows = loaded(source, ({ leaderboards }) =>
    table(
      leaderboards,
      (row) => `${row.namespace} ${row.board}`,
      [
        ["Board", (row) => link(path`#/boards/${row.namespace}/${row.board}`, row.board), "wide"],
        ["Namespace", (row) => row.namespace],
        ["Keeps", (row) => `${row.keep}, ${row.order} first`],
        ["Starts anew", (row) => (row.period ? `each ${row.period}` : quiet("never"))],
        ["Scores", (row) => number(row.scores), "number"],
      ],
      "No module declares a leaderboard.",
    ),
  );
  return [heading("Boards"), card("Leaderboards", rows)];
}

/**
 * @param {string} namespace
 * @param {string} board
 */
function boardPage(namespace, board) {
  const route = path`leaderboards/${namespace}/${board}`;
  const { bucket, period, around, cursor } = here().query;
  /** @type {Source<{ entries: Api.Score[], from?: number, until?: number, cursor?: string }>} */
  const source = read(withQuery(route, { bucket, period, around, cursor, limit: PAGE_LEN }), SLOW_MS);
  const rows = loaded(source, (page) => [
    table(
      page.entries,
      ({ owner }) => owner,
      [
        ["Rank", ({ rank, estimated }) => `${estimated ? "about " : ""}${number(rank)}`, "number"],
        ["Owner", ({ owner, name }) => (isId(owner) ? playerLink(owner, name) : owner), "wide"],
        ["Score", ({ score }) => number(score), "number"],
        ["Reached", ({ at }) => moment(at)],
        ["Data", ({ data }) => preview(data), "wide"],
        ["Actions", (score) => button("moderate", "Remove", () => removeOwner(route, score), "danger"), "buttons"],
      ],
      "No scores.",
    ),
    pager(page.cursor),
  ]);
  const { from, until } = source.value ?? {};
  const form = filters({ around: "Around an owner", bucket: "Bucket", period: "Period (-1 is the last)" });
  return [
    heading(board, {
      above: [link("#/boards", "Boards"), ` / ${namespace}`],
      actions: button("deploy", "Delete", () => removeBoard(route, board), "danger"),
    }),
    card("Scores", [form, rows], from !== undefined && until !== undefined && quiet(`${time(from)} to ${time(until)}`)),
  ];
}

/**
 * Removes scores by repeating the DELETE until none are left. Each request works for only a few seconds.
 * @param {string} route
 */
async function removeAll(route) {
  for (let total = 0; ;) {
    /** @type {{ removed: number, more: boolean }} */
    const { removed, more } = await call("DELETE", route);
    total += removed;
    if (!more) return `Removed ${count(total, "score")}.`;
  }
}

/**
 * @param {string} route
 * @param {Api.Score} score
 */
function removeOwner(route, { owner, name }) {
  ask({
    title: `Remove the scores of ${name ?? owner}?`,
    text: "They go from all periods and buckets of this board. This cannot be undone.",
    action: "Remove",
    danger: true,
    run: () => removeAll(route + path`/${owner}`),
  });
}

/**
 * @param {string} route
 * @param {string} board
 */
function removeBoard(route, board) {
  ask({
    title: `Delete ${board}?`,
    text: "All its scores go, in all periods and buckets. While a module declares the board, it stays, empty. This cannot be undone.",
    action: "Delete",
    danger: true,
    async run() {
      const report = await removeAll(route);
      go("#/boards");
      return report;
    },
  });
}
