// The console's lists of live and ended matches.

import { ask, button, typedJson } from "../actions.js";
import { call, path, withQuery } from "../api.js";
import { createdAt, duration, number } from "../format.js";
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
import { matchPage, recording, status } from "./match.js";
import { timelinePage } from "./timeline.js";

/** @import { Source } from "../live.js" */

/** How many characters of a label's entry the list of matches shows. The match's own page shows all. */
const LABEL_CHARS = 40;
const LABEL_ENTRIES = 4;

/**
 * @param {string} [id]
 * @param {string} [view]
 */
export function matchesPage(id, view) {
  if (id) return view === "timeline" ? timelinePage(id) : matchPage(id);
  const { module, player } = here().query;
  const overFilters = () => filters({ module: "Module", player: "Player's id" });
  return [
    heading("Matches", { actions: [button("view", "Go to a match", open), button("deploy", "New match", create)] }),
    tabs([
      ["Live", () => card("Live matches", [filters({ module: "Module" }), liveMatches(module)])],
      ["Sleeping", () => card("Sleeping matches", [filters({ module: "Module" }), liveMatches(module, "only")])],
      ["Over", () => card("Matches that are over", [overFilters(), records({ module, player })])],
      ["Recorded", () => card("Recorded matches that are over", [overFilters(), records({ module, player, recorded: "true" })])],
    ]),
  ];
}

/**
 * @param {string} [module]
 * @param {"none" | "only"} [sleeping]
 */
export function liveMatches(module, sleeping = "none") {
  /** @type {Source<Api.MatchPage>} */
  const page = read(withQuery("matches", { module, sleeping, cursor: here().query.cursor, limit: PAGE_LEN }));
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
        matches.some(({ label = {} }) => Object.keys(label).length > 0) && ["Label", labelOf, "wide"],
        ["Version", version],
        [
          "Status",
          (match) => [
            status(match),
            (match.failures || match.sleep?.trouble) && [" ", badge("failed", match.sleep ? "cannot wake" : "failed calls")],
          ],
        ],
        ["Players", (match) => number(match.players), "number"],
        ["Age", age, "number"],
        ["Node", owner],
        ["Backup", (match) => match.backup ?? quiet("none")],
        matches.some(({ recorded }) => recorded) && ["Recording", recording],
      ],
      sleeping === "only" ? "No match sleeps." : "No match is running.",
    ),
    pager(cursor),
  ]);
}

/** @param {Api.Match} match */
function labelOf({ label = {} }) {
  const entries = Object.entries(label).map(([key, value]) => [...`${key}: ${value}`]);
  const shown = entries.slice(0, LABEL_ENTRIES).map((text) => text.slice(0, LABEL_CHARS).join("") + (text.length > LABEL_CHARS ? "…" : ""));
  return [shown.join(", "), entries.length > LABEL_ENTRIES && quiet(` and ${entries.length - LABEL_ENTRIES} more`)];
}

/** @param {Api.Match} match */
function age({ match }) {
  // The browser's clock may be behind the node's.
  return duration(Math.max(1000, Date.now() - createdAt(match)));
}

/** @param {{ module?: string, player?: string, recorded?: string }} filter */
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
        records.some(({ recorded }) => recorded) && ["Recording", recording],
      ],
      filter.recorded ? "None. The setting modules.<name>.record says which matches are recorded." : "No match that is over is on record.",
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
