// The console's pages for modders and their mods: their resource use and logs, and suspending, approving and erasing them. Most texts here
// come from untrusted users.

import { ask, button } from "../actions.js";
import { call, path, withQuery } from "../api.js";
import { h } from "../dom.js";
import { bytes, duration, number } from "../format.js";
import { read, SLOW_MS } from "../live.js";
import { badge, callout, card, code, empty, facts, heading, link, loaded, matchLink, moment, pager, quiet, table, tabs } from "../parts.js";
import { here } from "../place.js";

/** @import { Source } from "../live.js" */

const LOG_LINES_MAX = 500;

/** The quotas whose amounts are bytes. Other quotas are microseconds or counts. */
const SIZES = ["module_size", "match_memory", "traffic", "stored", "recordings"];
const TIMES = ["compile_time", "call_cpu", "cpu"];

/** An erasure is reported as failed after this many requests that were still waiting for matches to end. */
const WAITS_MAX = 4;

/** @param {string} [name] Of a modder, or of one of their mods. */
export function modsPage(name) {
  if (name) return modderPage(name.split(".")[0]);
  /** @type {Source<{ modders: Api.Modder[], needs_approval: boolean, cursor?: string | null }>} */
  const source = read(withQuery("mods", { cursor: here().query.cursor }), SLOW_MS);
  return [
    heading("Mods"),
    loaded(source, ({ modders, needs_approval, cursor }) => [
      modders.length === 0 && empty(["There are no modders. ", code("rookery operator add NAME --class mod"), " makes one."]),
      modders.map((modder) =>
        card(
          modder.modder,
          [suspension(modder), modTable(modder, needs_approval)],
          [link(path`#/mods/${modder.modder}`, "Details"), suspending(modder.modder, modder, " modder")],
        ),
      ),
      pager(cursor),
    ]),
  ];
}

/** @param {string} name */
function modderPage(name) {
  /** @type {Source<Api.ModderDetail>} */
  const source = read(path`mods/${name}`);
  const { value } = source;
  const actions = value && [
    suspending(name, value, " modder"),
    value.mods.some(({ state }) => state !== "erased") && button("deploy", "Erase all mods", () => erase(name), "danger"),
  ];
  return [
    heading(name, { above: link("#/mods", "Mods"), actions }),
    loaded(source, (modder) => [
      suspension(modder),
      tabs([
        ["Overview", () => overview(modder)],
        ["Quotas", () => card("Quotas", quotaTable(modder.quotas), quiet("on the node that uses most"))],
        ["Log", () => log(name)],
      ]),
    ]),
  ];
}

/** @param {Api.ModderDetail} modder */
function overview(modder) {
  const { has_token, expires_at, grants } = modder;
  const lasting = expires_at ? ["until ", moment(expires_at), " ", expires_at < Date.now() && badge("expired")] : "without an end";
  const about = facts([
    ["Token", has_token ? lasting : "none"],
    ["Grants", grants.length > 0 ? grants.map((grant) => [badge(grant), " "]) : "none"],
    ["Mods must fit", modder.base?.module],
  ]);
  const matches = table(
    modder.matches,
    ({ id }) => id,
    [
      ["Match", ({ id }) => matchLink(id), "wide"],
      ["Mod", ({ module, version }) => [module, " ", quiet(written(version))], "wide"],
      ["Players", ({ players }) => players, "number"],
    ],
    "No match runs.",
  );
  return [
    modder.trouble.map(trouble),
    card("Mods", modTable(modder, modder.needs_approval)),
    card("Live matches", matches),
    card("About", about),
  ];
}

/** @param {Api.ModTrouble} trouble */
function trouble({ module, kind, count, example }) {
  const title = h("p", {}, h("strong", {}, `${number(count)} × ${kind}`), module && [" in ", code(module)]);
  return h("div.callout.warn.trouble", { key: `${module} ${kind}` }, title, h("p", {}, written(example)));
}

/**
 * Isolates untrusted text, so that it can neither reverse the writing direction of adjacent text nor draw over it.
 * @param {import("../dom.js").Child} text
 */
function written(text) {
  return h("bdi.written", {}, text);
}

/** @param {Api.Modder} modder */
function suspension({ suspended }) {
  return suspended !== null && callout("bad", h("strong", {}, "The modder is suspended."), " ", written(suspended));
}

/**
 * @param {Api.Modder} modder
 * @param {boolean} needsApproval
 */
function modTable(modder, needsApproval) {
  /** @param {Api.Mod} mod */
  const state = ({ state, approved, suspended }) => [
    state === "live" && (suspended ?? modder.suspended) !== null ? badge("suspended") : badge(state),
    state === "live" && needsApproval && !approved && [" ", badge("waits", "awaits approval")],
    suspended !== null && state !== "live" && [" ", badge("suspended")],
    suspended && h("div.quiet", {}, written(suspended)),
  ];
  /** @param {Api.Mod} mod */
  const texts = ({ title, author, description }) => [
    h("div", {}, h("strong", {}, written(title)), author && quiet([" by ", written(author)])),
    h("div", {}, written(description)),
  ];
  /** @param {Api.Mod} mod */
  const actions = (mod) => [
    needsApproval && mod.state === "live" && approving(mod),
    (mod.state === "live" || mod.suspended !== null) && suspending(mod.name, mod),
    mod.state !== "erased" && button("deploy", "Erase", () => erase(mod.name), "danger"),
  ];
  return table(
    modder.mods,
    ({ name }) => name,
    [
      ["Mod", ({ name, version }) => [name, " ", quiet(written(version))], "wide"],
      ["State", state, "wide"],
      ["Title and description", texts, "wide fill"],
      ["Stored", ({ stored_bytes }) => bytes(stored_bytes), "number"],
      ["Actions", actions, "buttons"],
    ],
    "This modder has no mods.",
  );
}

/** @param {Api.Quota[]} quotas */
function quotaTable(quotas) {
  /** @type {(quota: string, amount: number) => string} */
  const show = (quota, amount) =>
    SIZES.includes(quota) ? bytes(amount) : TIMES.includes(quota) ? duration(amount / 1000) : number(amount);
  return table(quotas, ({ quota }) => quota, [
    ["Quota", ({ quota }) => code(quota), "wide"],
    ["Used", ({ quota, used }) => used !== null && show(quota, used), "number"],
    ["Limit", ({ quota, limit }) => show(quota, limit), "number"],
    ["Times reached", ({ reached }) => (reached > 0 ? badge("warn", number(reached)) : 0), "number"],
  ]);
}

/** @param {string} name */
function log(name) {
  /** @type {Source<{ lines: Api.ModLine[] }>} */
  const source = read(path`mods/${name}/log`, SLOW_MS);
  const shown = loaded(source, ({ lines }) =>
    table(
      lines.slice(-LOG_LINES_MAX).toReversed(),
      ({ at_us }) => at_us,
      [
        ["Time", ({ at_us }) => moment(at_us / 1000)],
        ["Level", ({ level }) => badge(level)],
        ["From", ({ module, source }) => [module, " ", quiet(written(source))], "wide"],
        ["Line", ({ text }) => written(code(text)), "wide fill"],
      ],
      "The mods have logged nothing.",
    ),
  );
  return card("Log", shown, quiet("the newest first"));
}

/**
 * Returns the button that suspends or resumes a modder or a mod.
 * @param {string} name Of a modder or a mod.
 * @param {{ suspended: string | null }} now
 */
function suspending(name, now, suffix = "") {
  /** @param {{ suspended: boolean, reason?: string }} json */
  const change = (json) => call("POST", path`mods/${name}/suspension`, { json });
  const resume = () => change({ suspended: false }).then(() => `The suspension of ${name} is lifted.`);
  const suspend = () =>
    ask({
      title: `Suspend ${name}?`,
      text: "Matches and jobs end within seconds, and players cannot start new ones. Stored data stays.",
      fields: [{ name: "reason", label: "Reason, which the modder sees (optional)" }],
      action: "Suspend",
      danger: true,
      async run({ reason }) {
        const { left } = /** @type {{ left?: string[] }} */ (await change({ suspended: true, reason: reason.trim() }));
        if (left) throw notEnded(left);
        return `${name} is suspended.`;
      },
    });
  return now.suspended === null ? button("moderate", `Suspend${suffix}`, suspend) : button("moderate", `Resume${suffix}`, resume);
}

/** @param {Api.Mod} mod */
function approving({ name, approved }) {
  return button("moderate", approved ? "Withdraw approval" : "Approve", async () => {
    await call("POST", path`mods/${name}/approval`, { json: { approved: !approved } });
    return approved ? `${name} is no longer listed.` : `${name} is approved.`;
  });
}

/** @param {string} name Of a modder or a mod. */
function erase(name) {
  const what = name.includes(".") ? name : `all mods of ${name}`;
  ask({
    title: `Erase ${what}?`,
    text: "Matches end, and all versions and stored data are deleted. This cannot be undone.",
    fields: [{ name: "word", label: "Type “erase” to confirm", required: true }],
    action: "Erase",
    danger: true,
    async run({ word }) {
      if (word.trim().toLowerCase() !== "erase") throw new Error("type the word “erase”, or cancel");
      for (let waits = 0; ;) {
        /** @type {{ more: boolean, left?: string[] }} */
        const { more, left } = await call("DELETE", path`mods/${name}`);
        if (!more) return `Erased ${what}.`;
        if (left && ++waits === WAITS_MAX) throw notEnded(left);
      }
    },
  });
}

/** @param {string[]} left */
function notEnded(left) {
  return new Error(`no new match starts, but these have not ended: ${left.join(", ")}. End them, or wait for their nodes, and try again`);
}
