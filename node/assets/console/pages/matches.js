// The lists of matches, live and over.

import { ask, button, typedJson } from "../actions.js";
import { call, path, withQuery } from "../api.js";
import { duration, number } from "../format.js";
import { preview } from "../json.js";
import { read, remember, SLOW_MS } from "../live.js";
import {
  badge,
  card,
  filters,
  heading,
  loaded,
  matchLink,
  moduleLink,
  moment,
  PAGE_LEN,
  pager,
  quiet,
  table,
  tabs,
  version,
} from "../parts.js";
import { go, here } from "../place.js";
import { matchPage, status } from "./match.js";
import { timelinePage } from "./timeline.js";

/** @import { Source } from "../live.js" */

/**
 * @param {string} [id]
 * @param {string} [view]
 */
export function matchesPage(id, view) {
  if (id) return view === "timeline" ? timelinePage(id) : matchPage(id);
  const { module, player } = here().query;
  return [
    heading("Matches", { actions: [button("view", "Go to a match", open), button("deploy", "New match", create)] }),
    tabs([
      ["Live", () => card("Live matches", [filters({ module: "Module" }), liveMatches(module)])],
      ["Over", () => card("Matches that are over", [filters({ module: "Module", player: "Player's id" }), records({ module, player })])],
    ]),
  ];
}

/** @param {string} [module] */
export function liveMatches(module) {
  /** @type {Source<Api.MatchPage>} */
  const page = read(withQuery("matches", { module, cursor: here().query.cursor, limit: PAGE_LEN }));
  const owners = remember("owners", () => /** @type {Map<string, { now: string, before?: string }>} */ (new Map()));
  /** @param {Api.Match} match */
  const owner = ({ match, owner }) => {
    const known = owners.get(match);
    if (known?.now !== owner) owners.set(match, { now: owner, before: known?.now });
    const before = owners.get(match)?.before;
    return [owner, before && [" ", badge("moving", `from ${before}`)]];
  };
  return loaded(page, ({ matches, cursor }) => [
    table(
      matches,
      (match) => match.match,
      [
        ["Match", (match) => matchLink(match.match, match.name), "wide"],
        ["Module", (match) => moduleLink(match.module)],
        ["Version", version],
        ["Status", (match) => [status(match), match.failures && [" ", badge("failed", "failed calls")]]],
        ["Players", (match) => number(match.players), "number"],
        ["Node", owner],
        ["Backup", (match) => match.backup ?? quiet("none")],
      ],
      "No match is running.",
    ),
    pager(cursor),
  ]);
}

/** @param {{ module?: string, player?: string }} filter */
export function records(filter) {
  /** @type {Source<{ records: Api.MatchRecord[], cursor?: string }>} */
  const page = read(withQuery("records", { ...filter, cursor: here().query.cursor, limit: PAGE_LEN }), SLOW_MS);
  return loaded(page, ({ records, cursor }) => [
    table(
      records,
      (record) => record.match,
      [
        ["Match", (record) => matchLink(record.match, record.name), "wide"],
        ["Module", (record) => moduleLink(record.module)],
        ["Status", (record) => badge(record.status)],
        ["Ended", (record) => moment(record.ended_at)],
        ["Lasted", (record) => duration(record.ended_at - (record.started_at ?? record.ended_at)), "number"],
        ["Players", (record) => record.players.length, "number"],
        ["Outcome", (record) => record.failure?.message ?? record.reason ?? (record.outcome !== null && preview(record.outcome)), "wide"],
      ],
      "No match that is over is on record.",
    ),
    pager(cursor),
  ]);
}

function open() {
  ask({
    title: "Go to a match",
    fields: [{ name: "target", label: "Its id or name", required: true }],
    action: "Go",
    async run({ target }) {
      /** @type {Api.Match} */
      const { match } = await call("GET", path`matches/${target.trim()}`);
      go(path`#/matches/${match}`);
      return undefined;
    },
  });
}

async function create() {
  /** @type {{ modules: Api.Module[] }} */
  const { modules } = await call("GET", "modules");
  if (modules.length === 0) throw new Error("publish a module first");
  ask({
    title: "New match",
    fields: [
      { name: "module", label: "Module", options: modules.filter(({ newest }) => newest).map(({ name }) => [name, name]) },
      { name: "name", label: "Name (optional)" },
      { name: "params", label: "Parameters as JSON (optional)" },
    ],
    action: "Create",
    async run({ module, name, params }) {
      const json = { module, name: name.trim() || undefined, params: params.trim() ? typedJson(params) : undefined };
      /** @type {{ match: string }} */
      const { match } = await call("POST", "matches", { json });
      go(path`#/matches/${match}`);
      return "The match is created.";
    },
  });
}
