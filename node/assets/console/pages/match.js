// The console's page for a live or ended match: its errors, warnings, failed calls, budgets, seats, state, log and operator actions.

import { ask, button, typedJson } from "../actions.js";
import { call, download, LONG_MS, path, withQuery } from "../api.js";
import { h } from "../dom.js";
import { bytes, createdAt, duration, number, short, time } from "../format.js";
import { tree } from "../json.js";
import { EVERY_MS, ONCE, read, watch } from "../live.js";
import {
  badge,
  callout,
  card,
  choice,
  code,
  empty,
  facts,
  failure,
  heading,
  link,
  loaded,
  moduleLink,
  moment,
  playerLink,
  quiet,
  table,
  tabs,
  version,
} from "../parts.js";
import { here } from "../place.js";

/** @import { Source } from "../live.js" */

const LOG_LINES_MAX = 1000;
/** A budget is shown in red once this fraction of it is used. */
const TIGHT = 0.8;

const BUDGETS = new Map([
  ["memory_bytes", "Memory"],
  ["call_us", "Longest call"],
  ["call_state_us", "Longest save or load"],
  ["tick_us", "Time of a tick"],
  ["ticks_per_second", "Ticks a second"],
  ["call_bytes", "Output of a call"],
  ["call_host_calls", "Host calls of a call"],
  ["call_log_lines", "Log lines of a call"],
  ["published_keys", "Published keys"],
  ["published_bytes", "Published values"],
  ["requests", "Open requests"],
  ["timers", "Timers"],
  ["state_rows", "Rows of synced state"],
  ["state_bytes", "Synced state"],
]);

/** @param {Api.Match} match */
const isLive = (match) => ["starting", "running", "sleeping"].includes(match.status);

/** @param {Api.Match} match */
const hasRecording = (match) => match.status !== "ended" || match.recorded !== undefined;

/**
 * Links to the timeline of a match that is recorded whole.
 * @param {{ match: string, recorded?: Api.Recorded }} match
 */
export function recording({ match, recorded }) {
  const stopped = recorded?.stopped && [" ", badge("waits", "stopped")];
  return recorded && [link(path`#/matches/${match}/timeline`, bytes(recorded.bytes)), stopped];
}

/** @param {Api.Match} match */
export function status({ status, waits }) {
  return waits ? badge("waits", `waits for ${waits === "store" ? "the database" : `its ${waits}`}`) : badge(status);
}

/** @param {string} id */
export function matchPage(id) {
  /** @type {Source<Api.Match>} */
  const source = read(path`matches/${id}`);
  const { value } = source;
  return [
    heading(value?.name ?? id, { above: link("#/matches", "Matches"), beside: value && status(value), actions: value && actions(value) }),
    loaded(source, (match) =>
      tabs([
        ["Overview", () => overview(match)],
        ["Players", () => (match.sleep ? quiet("Wake the match to see its seats.") : isLive(match) ? seats(match) : played(match))],
        ["State", () => state(match)],
        ["Log", () => log(match)],
      ]),
    ),
  ];
}

/** @param {Api.Match} match */
function actions(match) {
  return [
    hasRecording(match) && h("a.button", { href: path`#/matches/${match.match}/timeline` }, "Timeline"),
    hasRecording(match) &&
      button("deploy", "Download recording", () => download(path`matches/${match.match}/recording`, `${match.match}.recording`)),
    isLive(match) && [
      match.sleep && button("moderate", "Wake", () => call("POST", path`matches/${match.match}/wake`).then(() => "The match is awake.")),
      button("moderate", "Move", () => move(match)),
      button("deploy", "Upgrade", () => upgrade(match)),
      button("deploy", "Signal", () => signal(match)),
      button("moderate", "End", () => end(match), "danger"),
    ],
  ];
}

/** @param {Api.Match} match */
function overview(match) {
  const { record, upgrade, usage } = match;
  const failures = (match.failures ?? []).toReversed().map((failed) => {
    const step = link(withQuery(path`#/matches/${match.match}/timeline`, { event: failed.event }), "See it on the timeline");
    return failure(failed, hasRecording(match) && step);
  });
  const about = facts([
    ["Id", code(match.match)],
    ["Module", [moduleLink(match.module), " ", version(match)]],
    ["Node", !match.sleep && match.owner],
    ["Cannot be resumed", match.unresumed],
    ["Awake", match.awake],
    ["Asleep since", moment(match.sleep?.since)],
    ["Wakes", match.sleep && (match.sleep.wakes_at ? moment(match.sleep.wakes_at) : "when it is needed")],
    ["Upgrade at waking", match.sleep?.upgrades_to && code(short(match.sleep.upgrades_to))],
    ["Backup", isLive(match) && !match.sleep && (match.backup ?? "none")],
    ["Durability", match.durability],
    ["Players", record?.players.length ?? match.players],
    ["Events", usage && number(usage.events)],
    ["Last upgrade", upgrade && [badge(upgrade.state), " from ", code(short(upgrade.from)), upgrade.why && `: ${upgrade.why}`]],
    ["Its warnings", upgrade?.warnings?.join("; ")],
    ["Created", moment(record?.created_at ?? createdAt(match.match))],
    ["Ended", moment(record?.ended_at)],
    ["Recording", recording(match)],
    ["Reason", match.reason],
    ["Outcome", match.outcome !== undefined && tree("outcome", match.outcome)],
  ]);
  const lacksBackup = match.status === "running" && match.durability !== "memory" && !match.backup;
  return [
    lacksBackup && callout("warn", "No other node has a copy of this match."),
    match.sleep?.trouble && callout("bad", `It cannot be woken: ${match.sleep.trouble}`),
    match.unsaved && callout("bad", `It is not being saved: ${match.unsaved}`),
    match.trouble && card("Trouble", h("div.stack.tight", {}, match.trouble.map(trouble)), quiet("each with its first example")),
    failures.length > 0 && card("Failed calls", h("div.stack.tight", {}, failures), quiet("the newest first")),
    h("div.columns", {}, card("About", about), usage && card("Budgets", usage.budgets.map(budget))),
  ];
}

/** @param {Api.Trouble} trouble */
function trouble({ kind, count, example, place }) {
  const title = h("p", {}, h("strong", {}, `${number(count)} × ${kind}`), place && [" at ", code(place)]);
  return h("div.callout.warn.trouble", { key: `${kind} ${place}` }, title, h("p", {}, example.split("\n    at ")[0]));
}

/** @param {Api.Budget} budget */
function budget({ name, used, limit }) {
  const title = BUDGETS.get(name) ?? name;
  /** @param {number} amount */
  const show = (amount) => (name.endsWith("_bytes") ? bytes(amount) : name.endsWith("_us") ? duration(amount / 1000) : number(amount));
  const isTight = name === "ticks_per_second" ? used < limit * TIGHT : used > limit * TIGHT;
  const bar = h("progress", { max: limit || 1, value: Math.min(used, limit), "aria-label": title });
  return h("div.budget", { key: name, class: isTight && "bad" }, h("span", {}, title), bar, quiet(`${show(used)} of ${show(limit)}`));
}

/**
 * Shows a match's seats and label. Who has which seat is only known from a recording, which is fetched again when the number of players
 * changes.
 * @param {Api.Match} match
 */
function seats({ match, players }) {
  /** @type {Source<Api.Timeline>} */
  const source = watch(
    `seats ${players}`,
    () => call("GET", path`timelines/${match}?limit=1`, { withinMs: LONG_MS }),
    ONCE,
    `seats ${match}`,
  );
  return loaded(source, ({ seats, label }) => [
    card(
      "Seats",
      table(
        seats,
        ({ seat }) => seat,
        [
          ["Seat", ({ seat }) => seat],
          ["Player", ({ player, name }) => playerLink(player, name), "wide"],
          ["Id", ({ player }) => code(player)],
          ["Actions", (seated) => button("moderate", "Kick", () => kick(match, seated), "danger"), "buttons"],
        ],
        "Nobody is seated.",
      ),
    ),
    Object.keys(label).length > 0 && card("Label in match lists", facts(Object.entries(label))),
  ]);
}

/** @param {Api.Match} match */
function played({ record }) {
  return card("Who played", table(record?.players ?? [], String, [["Player", (id) => playerLink(id)]], "Nobody."));
}

/** @param {Api.Match} match */
function state(match) {
  const timeline = link(path`#/matches/${match.match}/timeline`, "timeline");
  if (match.saved) {
    const { state, saved_at, event } = match.saved;
    const shown = state === null ? empty(`It has ${bytes(match.saved.bytes)}, too much to show.`) : tree("saved", state);
    return card("Last saved state", shown, quiet(`event ${event}, ${time(saved_at)}`));
  }
  if (match.status === "ended") return card("State", empty("The match is over, and its state was not stored."));
  if (!match.usage?.budgets.some(({ name }) => name === "state_rows")) {
    return card("State", empty(["There is no synced state to watch. The ", timeline, " shows the match's fields after each event."]));
  }
  const route = path`matches/${match.match}/state`;
  const wanted = withQuery(route, { seat: here().query.seat });
  /** @type {Source<Api.MatchState>} */
  const source = watch(wanted, () => call("GET", wanted), EVERY_MS / 2, route);
  const seats = (source.value?.seats ?? []).map((seat) => [String(seat), `seat ${seat}`]);
  const sizes = table(source.value?.tables ?? [], ({ name }) => name, [
    ["Table", ({ name }) => name || quiet("the root")],
    ["Rows", ({ rows }) => number(rows), "number"],
    ["Size", (size) => bytes(size.bytes), "number"],
    ["A step", ({ step_bytes }) => bytes(step_bytes), "number"],
  ]);
  const shown = loaded(source, ({ state }) => tree("state", state));
  return h(
    "div.columns",
    {},
    card("Synced state", shown, choice("As seen by", "seat", [["", "the server"], ...seats])),
    card("Tables", sizes),
  );
}

/** @param {Api.Match} match */
function log({ match }) {
  const route = path`matches/${match}/logs`;
  /** @type {Source<Api.Log>} */
  const source = watch(route, async (known) => {
    /** @type {Api.Log} */
    const { lines, cursor, unanswered } = await call("GET", withQuery(route, { cursor: known?.cursor }));
    return { cursor, unanswered, lines: [...(known?.lines ?? []), ...lines].slice(-LOG_LINES_MAX) };
  });
  const shown = loaded(source, ({ lines }) =>
    table(
      lines.toReversed(),
      ({ at_us }) => at_us,
      [
        ["Time", ({ at_us }) => moment(at_us / 1000)],
        ["Level", ({ level }) => badge(level)],
        ["Line", (line) => (line.failure ? failure(line.failure) : code(line.text)), "wide fill"],
      ],
      "The match has logged nothing.",
    ),
  );
  return card("Log", shown, quiet("the newest first"));
}

/** @param {Api.Match} match */
async function move({ match, owner }) {
  /** @type {Api.Cluster} */
  const { nodes } = await call("GET", "cluster");
  const others = nodes.filter(({ name, state }) => state === "ready" && name !== owner).map(({ name }) => [name, name]);
  ask({
    title: "Move the match",
    text: `It runs on ${owner}. Its players notice a pause of a few milliseconds.`,
    fields: [{ name: "to", label: "To", options: [["", "its backup, or a node with room"], ...others] }],
    action: "Move",
    async run({ to }) {
      /** @type {{ owner: string }} */
      const moved = await call("POST", path`matches/${match}/move`, { json: { to: to || undefined } });
      return `The match runs on ${moved.owner}.`;
    },
  });
}

/** @param {Api.Match} match */
async function upgrade({ match, module, digest }) {
  /** @type {{ modules: Api.Module[] }} */
  const { modules } = await call("GET", "modules");
  const others = modules.filter((other) => other.name === module && other.digest !== digest);
  if (others.length === 0) throw new Error(`no other version of ${module} is published`);
  const options = others.map((other) => [other.digest, `${other.version} ${short(other.digest)}${other.newest ? " (current)" : ""}`]);
  ask({
    title: "Upgrade the match",
    text: "The version is tried on a copy first. If the match keeps failing in the next minute, it returns to the old one.",
    fields: [
      { name: "to", label: "Version", options, value: others.find(({ newest }) => newest)?.digest },
      { name: "force", label: "Without the trial and the return", type: "checkbox" },
    ],
    action: "Upgrade",
    run: ({ to, force }) =>
      call("POST", path`matches/${match}/upgrade`, { json: { to, force: Boolean(force) } }).then(() => `The match runs ${short(to)}.`),
  });
}

/** @param {Api.Match} match */
function signal({ match }) {
  ask({
    title: "Signal the match",
    text: ["Its logic gets this as the signal ", code("operator"), "."],
    fields: [{ name: "data", label: "Data as JSON", type: "lines", required: true }],
    action: "Send",
    run: ({ data }) =>
      call("POST", path`matches/${match}/signal`, { json: { data: typedJson(data) } }).then(() => "The match got the signal."),
  });
}

/** @param {Api.Match} match */
function end({ match, name }) {
  ask({
    title: `End ${name ?? "the match"}?`,
    text: "Its players are told. This cannot be undone.",
    action: "End",
    danger: true,
    run: () => call("POST", path`matches/${match}/end`).then(() => "The match ends."),
  });
}

/**
 * @param {string} match
 * @param {Api.Seat} seated
 */
function kick(match, { player, name }) {
  ask({
    title: `Kick ${name || player}?`,
    fields: [{ name: "reason", label: "Reason, which the player is told" }],
    action: "Kick",
    danger: true,
    run: ({ reason }) =>
      call("POST", path`matches/${match}/kick`, { json: { player, reason } }).then(() => "The player is out of the match."),
  });
}
