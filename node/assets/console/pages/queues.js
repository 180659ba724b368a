// The console's pages for queues and worlds. They are read-only, since both are defined in the nodes' configuration.

import { duration, number } from "../format.js";
import { read } from "../live.js";
import { badge, callout, card, code, empty, heading, loaded, matchLink, quiet, table } from "../parts.js";

/** @import { Source } from "../live.js" */

export function queuesPage() {
  /** @type {Source<{ queues: Api.Queue[] }>} */
  const source = read("queues");
  const rows = loaded(source, ({ queues }) =>
    table(
      queues,
      ({ queue }) => queue,
      [
        ["Queue", ({ queue }) => queue, "wide"],
        ["Tickets waiting", ({ waiting }) => number(waiting), "number"],
        ["Longest wait", ({ waiting, oldest_ms }) => waiting > 0 && duration(oldest_ms), "number"],
        ["Matches are formed by", ({ former }) => former ?? badge("warn", "no node")],
      ],
      ["There are no queues. A table ", code("[queues.NAME]"), " in the nodes' configuration makes one."],
    ),
  );
  return [heading("Queues"), card("Matchmaking", rows)];
}

export function worldsPage() {
  /** @type {Source<{ worlds: Api.World[] }>} */
  const source = read("worlds");
  const none = empty(["There are no worlds. A table ", code("[worlds.NAME]"), " in the nodes' configuration makes one."]);
  return [heading("Worlds"), loaded(source, ({ worlds }) => (worlds.length > 0 ? worlds.map(world) : card("Zones", none)))];
}

/** @param {Api.World} world */
function world({ world, online, why, zones }) {
  const rows = table(zones, ({ zone }) => zone, [
    ["Zone", ({ zone, match }) => (match ? matchLink(match, zone) : zone), "wide"],
    ["State", ({ state }) => badge(state)],
    ["Players", ({ players }) => number(players), "number"],
    ["Node", ({ owner }) => owner ?? quiet("none")],
    ["Neighbours", ({ neighbours }) => neighbours?.join(", ")],
  ]);
  return card(world, [why && callout("bad", why), rows], badge(online ? "online" : "offline"));
}
