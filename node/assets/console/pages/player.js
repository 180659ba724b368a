// The console's page for one player: their account, their chat lines, and a moderator's actions.

import { ask, button, lasting, until } from "../actions.js";
import { call, download, path, withQuery } from "../api.js";
import { h } from "../dom.js";
import { count, time } from "../format.js";
import { read, SLOW_MS } from "../live.js";
import {
  badge,
  callout,
  card,
  code,
  facts,
  heading,
  isId,
  link,
  loaded,
  matchLink,
  moduleLink,
  moment,
  PAGE_LEN,
  pager,
  playerLink,
  table,
  tabs,
} from "../parts.js";
import { changed, go, here } from "../place.js";
import { audit } from "./audit.js";
import { counters, scores, storage } from "./holdings.js";
import { records } from "./matches.js";

/** @import { Source } from "../live.js" */

/** @param {Api.PlayerSummary} player */
export function sanctions({ ban, mute }) {
  return [ban && badge("banned"), " ", mute && badge("muted")];
}

/** @param {string} id */
export function playerPage(id) {
  /** @type {Source<Api.Player>} */
  const source = read(path`players/${id}`);
  const { value } = source;
  const beside = value && [value.sessions.length > 0 ? badge("online") : badge("away", "offline"), sanctions(value)];
  return [
    heading(h("bdi", {}, value?.name || id), { above: link("#/players", "Players"), beside, actions: value && actions(value) }),
    loaded(source, (player) => [
      sanction("Banned", player.ban),
      sanction("Muted", player.mute),
      tabs([
        ["Overview", () => overview(player)],
        ["Chat", () => chat(player.player)],
        ["Past matches", () => card("Matches that are over", records({ player: player.player }))],
        ["Storage", () => storage(player.player)],
        ["Ledger", () => counters(player.player)],
        ["Scores", () => scores(player.player)],
        ["Audit", () => card("What operators have done", audit({ player: player.player }))],
      ]),
    ]),
  ];
}

/**
 * @param {string} word
 * @param {Api.Sanction} [given]
 */
function sanction(word, given) {
  if (!given) return null;
  const title = h("strong", {}, `${word} ${given.until ? `until ${time(given.until)}` : "with no end"}`);
  return callout(word === "Banned" ? "bad" : "warn", title, `, by ${given.author} at ${time(given.at)}: `, h("bdi", {}, given.reason));
}

/** @param {Api.Player} player */
function overview({ player, guest, created_at, seen_at, credentials, sign_ins, password_events, sessions, matches, places }) {
  const ways = credentials.map(({ kind, provider }) => provider ?? kind).join(", ");
  const about = facts([
    ["Id", code(player)],
    ["Account", guest ? "guest" : "registered"],
    ["Signs in with", ways || "only the tokens that they have"],
    ["Signed in on", count(sign_ins.length, "client")],
    ["Created", moment(created_at)],
    ["Last seen", moment(seen_at)],
    ["In the zone", places.length > 0 ? places.map(({ world, zone, match }) => [matchLink(match, `${world}/${zone}`), " "]) : undefined],
  ]);
  const online = table(
    sessions,
    ({ session }) => session,
    [
      ["Node", ({ node }) => node],
      ["Opened", ({ opened_at }) => moment(opened_at)],
      ["Seats", ({ matches }) => matches.length, "number"],
    ],
    "The player is not connected.",
  );
  const live = table(matches, ({ match }) => match, [
    ["Match", ({ match, name }) => matchLink(match, name), "wide"],
    ["Module", ({ module }) => moduleLink(module)],
    ["Node", ({ owner }) => owner],
    ["Created", ({ created_at }) => moment(created_at)],
  ]);
  const password = table(password_events, ({ event, at }) => `${event} ${at}`, [
    ["Time", ({ at }) => moment(at)],
    ["Event", ({ event }) => (event === "code_issued" ? "a reset code was issued" : event), "wide"],
    ["Code issued by", ({ author }) => author, "wide fill"],
  ]);
  return [
    h("div.columns", {}, card("About", about), card("Sessions", online)),
    card("Live matches that they have joined", live),
    password_events.length > 0 && card("Password", password),
  ];
}

/** @param {string} player */
function chat(player) {
  const { channel, around, cursor } = here().query;
  if (channel) return conversation(player, channel, around);
  /** @type {Source<{ lines: Api.ChatLine[], cursor?: string }>} */
  const source = read(withQuery(path`players/${player}/chat`, { cursor, limit: PAGE_LEN }), SLOW_MS);
  const rows = loaded(source, (page) => [
    table(
      page.lines,
      ({ channel, message }) => `${channel} ${message}`,
      [
        ["Time", ({ at }) => moment(at)],
        ["Text", ({ text }) => h("bdi", {}, text), "wide fill"],
        [
          "Conversation",
          ({ channel, message }) => link(changed({ channel, around: message }), channel.startsWith("dm:") ? "direct" : channel),
          "wide",
        ],
      ],
      "No message of theirs is stored.",
    ),
    pager(page.cursor),
  ]);
  return card("What they have written", rows);
}

/**
 * @param {string} player
 * @param {string} channel
 * @param {string} [around]
 */
function conversation(player, channel, around) {
  /** @type {Source<{ lines: Api.ChatLine[] }>} */
  const source = read(withQuery("chat", { channel, around, limit: PAGE_LEN }), SLOW_MS);
  const rows = loaded(source, ({ lines }) =>
    table(lines, ({ message }) => message, [
      ["Time", ({ at }) => moment(at)],
      ["From", ({ from, name }) => (isId(from) ? playerLink(from, name) : from), "wide"],
      ["Text", ({ from, text }) => h(from === player ? "strong" : "span", {}, text), "wide fill"],
    ]),
  );
  return card(channel, rows, link(changed({ channel: null, around: null }), "Back to their messages"));
}

/** @param {Api.Player} player */
function actions(player) {
  const route = path`players/${player.player}`;
  const name = player.name || player.player;
  /** @param {"ban" | "mute"} kind */
  const toggle = (kind) => {
    const title = kind === "ban" ? "Ban" : "Mute";
    if (player[kind])
      return button("moderate", `Lift the ${kind}`, async () =>
        confirmed(await call("DELETE", `${route}/${kind}`), `The ${kind} is lifted`, "the player may still be refused there"),
      );
    return button("moderate", title, () => impose(route, name, title), kind === "ban" ? "danger" : undefined);
  };
  return [
    player.sessions.length > 0 && button("moderate", "Disconnect", () => disconnect(route, name)),
    toggle("mute"),
    toggle("ban"),
    button("deploy", "Reset code", () => resetCode(route, name)),
    button("erase", "Export", () => download(`${route}/export`, `${player.player}.json`)),
    button("erase", "Erase", () => erase(route, name), "danger"),
  ];
}

/**
 * @param {string} route
 * @param {string} name
 * @param {"Ban" | "Mute"} action
 */
function impose(route, name, action) {
  const isBan = action === "Ban";
  ask({
    title: `${action} ${name}?`,
    text: isBan ? "Their sessions end on all nodes, and they cannot sign in." : "They can play and read chat, but not write.",
    fields: [{ name: "reason", label: "Reason, which the player is told", required: true }, lasting("For", isBan ? 168 : 24)],
    action,
    danger: true,
    async run({ reason, hours }) {
      const answer = await call("PUT", `${route}/${action.toLowerCase()}`, { json: { reason, until: until(hours) } });
      return confirmed(answer, `${name} is ${isBan ? "banned" : "muted"}`);
    },
  });
}

/**
 * @param {string} route
 * @param {string} name
 */
function disconnect(route, name) {
  ask({
    title: `Disconnect ${name}?`,
    text: "Their sessions end on all nodes. They can connect again at once.",
    fields: [{ name: "reason", label: "Reason (optional)" }],
    action: "Disconnect",
    danger: true,
    async run({ reason }) {
      /** @type {{ sessions: number }} */
      const answer = await call("POST", `${route}/disconnect`, { json: { reason: reason.trim() || undefined } });
      return confirmed(answer, `Ended ${count(answer.sessions, "session")}`);
    },
  });
}

/**
 * @param {string} route
 * @param {string} name
 */
function resetCode(route, name) {
  ask({
    title: `Issue a reset code for ${name}?`,
    text: "Whoever has the code can set a new password and take the account. Make sure that you give it to its owner.",
    action: "Issue",
    danger: true,
    async run() {
      /** @type {{ code: string, expires_at: number }} */
      const issued = await call("POST", `${route}/password-reset`);
      const text = [
        h("p", {}, `It works once, until ${time(issued.expires_at)}, and cannot be shown again.`),
        h("p.tree.secret", {}, issued.code),
      ];
      // After the first dialog has closed, so that this one gives the focus back to the page.
      setTimeout(() => ask({ title: `The reset code of ${name}`, text }));
      return undefined;
    },
  });
}

/**
 * @param {string} route
 * @param {string} name
 */
function erase(route, name) {
  ask({
    title: `Erase ${name}?`,
    text: "Their account, values, counters, scores, relations and messages are deleted. This cannot be undone.",
    fields: [{ name: "word", label: "Type “erase” to confirm", required: true }],
    action: "Erase",
    danger: true,
    async run({ word }) {
      if (word.trim().toLowerCase() !== "erase") throw new Error("type the word “erase”, or cancel");
      // The player's page would go on asking for somebody who is gone.
      go("#/players");
      /** @type {{ done: boolean }} */
      const answer = await call("DELETE", route);
      return confirmed(answer, answer.done ? "The player is erased" : "The account is gone. The nodes are still removing its data");
    },
  });
}

/**
 * Returns the outcome of an order as a sentence, or throws if a node has not confirmed it.
 * @param {unknown} answer
 * @param {string} outcome
 * @param {string} meanwhile
 */
function confirmed(answer, outcome, meanwhile = "sessions there may go on") {
  const { unanswered } = /** @type {Api.Partial} */ (answer);
  if (unanswered) throw new Error(`${outcome}, but there is no answer from ${unanswered.join(", ")}: ${meanwhile}`);
  return `${outcome}.`;
}
