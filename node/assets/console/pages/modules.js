// The console's pages for modules and their versions: publishing, rolling out and rolling back.

import { ask, button, explain } from "../actions.js";
import { call, path } from "../api.js";
import { h } from "../dom.js";
import { bytes, matches, number, short } from "../format.js";
import { read, redraw, refresh } from "../live.js";
import {
  badge,
  callout,
  card,
  code,
  empty,
  heading,
  link,
  loaded,
  matchLink,
  moduleLink,
  moment,
  quiet,
  table,
  version,
} from "../parts.js";
import { go } from "../place.js";
import { Rollout } from "../rollout.js";
import { liveMatches } from "./matches.js";

/** @import { Source } from "../live.js" */

/** @type {Map<string, Rollout>} The last roll-out of each module in this tab. */
const rollouts = new Map();

addEventListener("beforeunload", (event) => {
  if ([...rollouts.values()].some(({ isRunning }) => isRunning)) event.preventDefault();
});

/** @param {string} [name] */
export function modulesPage(name) {
  /** @type {Source<{ modules: Api.Module[] }>} */
  const source = read("modules");
  const publishing = button("deploy", "Publish", publish, name ? undefined : "primary");
  if (!name) return [heading("Modules", { actions: publishing }), rolloutNotice(), loaded(source, ({ modules }) => list(modules))];
  const versions = (source.value?.modules ?? [])
    .filter((module) => module.name === name)
    .sort((one, other) => other.published_at - one.published_at);
  const current = versions.find(({ newest }) => newest);
  return [
    heading(name, {
      above: link("#/modules", "Modules"),
      actions: [publishing, versions.length > 1 && button("deploy", "Roll back", () => rollBack(name))],
    }),
    loaded(source, () =>
      current ? [progress(current, behind(versions)), card("Versions", versionTable(versions))] : empty("No such module is published."),
    ),
    current && card("Live matches", liveMatches(name)),
  ];
}

/** Returns a notice for each roll-out that is running or has stopped early, to show on other pages. */
export function rolloutNotice() {
  const open = [...rollouts.values()].filter(({ phase }) => phase !== "done");
  return open.map(({ target, isRunning, asked, total }) =>
    callout(
      isRunning ? "warn" : "bad",
      "The roll-out of ",
      moduleLink(target.name),
      ` ${isRunning ? "is" : "has stopped"} at ${asked} of ${matches(total)}.`,
    ),
  );
}

/** @param {Api.Module[]} versions */
function behind(versions) {
  return versions.reduce((sum, module) => sum + (module.newest ? 0 : module.matches), 0);
}

/** @param {Api.Module[]} modules */
function list(modules) {
  const byName = Map.groupBy(modules, ({ name }) => name);
  /** @param {Api.Module} module */
  const older = ({ name }) => behind(byName.get(name) ?? []);
  const rows = table(
    modules.filter(({ newest }) => newest),
    ({ name }) => name,
    [
      ["Module", ({ name }) => moduleLink(name), "wide"],
      ["Current version", version],
      ["Published", ({ published_at }) => moment(published_at)],
      ["Durability", ({ durability }) => durability],
      ["Versions", ({ name }) => byName.get(name)?.length, "number"],
      [
        "Live matches",
        (module) => [
          older(module) > 0 && badge("warn", `${number(older(module))} on other versions`),
          " ",
          number(module.matches + older(module)),
        ],
        "number",
      ],
    ],
    ["No module is published. ", code("rookery build"), " makes a component to publish."],
  );
  return card("Published modules", rows);
}

/** @param {Api.Module[]} versions */
function versionTable(versions) {
  /** @param {Api.Module} module */
  const actions = (module) => [
    !module.newest && button("deploy", "Make current", () => rollBack(module.name, module)),
    module.matches === 0 && (!module.newest || versions.length === 1) && button("deploy", "Remove", () => remove(module), "danger"),
  ];
  return table(versions, ({ digest }) => digest, [
    ["Version", (module) => [version(module), " ", module.newest && badge("current")], "wide"],
    ["Published", ({ published_at }) => moment(published_at)],
    ["Size", (module) => bytes(module.bytes), "number"],
    ["Live matches", (module) => number(module.matches), "number"],
    ["Compiled on", ({ compiled }) => compiled.join(", ") || quiet("no node")],
    ["Signed by", ({ refused, signed_by }) => (refused ? [badge("refused"), " ", refused] : signed_by ? code(signed_by) : quiet("nobody"))],
    ["Actions", actions, "buttons"],
  ]);
}

/**
 * @param {Api.Module} current
 * @param {number} others The live matches on other versions.
 */
function progress(current, others) {
  const rollout = rollouts.get(current.name);
  const offer =
    others > 0 &&
    !rollout?.isRunning &&
    callout(
      "warn",
      `Not on the current version: ${matches(others)}. `,
      button("deploy", `Roll out ${current.version}`, () => rollOut(current), "primary"),
    );
  if (!rollout) return offer;
  const { target, phase, asked, total, upgraded, failed, ended, error } = rollout;
  const words = { upgrading: "Upgrading.", watching: "Watching this stage for failures.", done: "Done.", stopped: "Stopped." };
  const body = h(
    "div.stack.tight",
    {},
    h("progress", { max: total || 1, value: phase === "done" ? total || 1 : asked, "aria-label": "Matches that were asked" }),
    h(
      "p",
      { role: "status" },
      h("strong", {}, words[phase]),
      ` ${upgraded.size} upgraded, ${failed.size} failed, ${ended} over before their turn, ${Math.max(total - asked, rollout.behind)} left.`,
      rollout.sleeping > 0 && ` ${rollout.sleeping} sleep, and are upgraded when they wake.`,
    ),
    error !== undefined && callout("bad", explain(error)),
    [...failed].map(([id, why]) => callout("bad", matchLink(id), `: ${why}`)),
    phase === "stopped" &&
      rollout.unreached.map(({ match, why }) => callout("bad", matchLink(match), ": ", why ?? "not reached. Upgrade it on its page.")),
    [...rollout.warnings].map(([warning, id]) => callout("warn", matchLink(id), `: ${warning}`)),
    phase === "stopped" && failed.size > 0 && empty("Publish a mended version or roll back, and then roll out again."),
  );
  const control = rollout.isRunning
    ? button("deploy", "Stop", () => rollout.cancel(), "danger")
    : button("view", "Dismiss", () => rollouts.delete(target.name) && redraw());
  return [offer, card(`Roll-out of ${target.version} ${short(target.digest)}`, body, control)];
}

/** @param {Api.Module} target */
function rollOut(target) {
  ask({
    title: `Roll out ${target.name} ${target.version}?`,
    text: "Live matches are upgraded in stages of 1, 10, 100 and so on, those with the fewest players first, and sleeping ones when they wake. Keep this tab open meanwhile.",
    fields: [
      { name: "seconds", label: "Seconds to watch after each stage", type: "number", value: "5", required: true },
      { name: "failures", label: "Matches that may fail before it stops", type: "number", value: "0", required: true },
    ],
    action: "Roll out",
    async run({ seconds, failures }) {
      const rollout = new Rollout(target, { waitMs: 1000 * Number(seconds), failuresMax: Number(failures), onChange: redraw });
      rollouts.set(target.name, rollout);
      rollout.run().then(refresh);
      return undefined;
    },
  });
}

/**
 * @param {string} name
 * @param {Api.Module} [to]
 */
function rollBack(name, to) {
  ask({
    title: to ? `Make ${name} ${to.version} current?` : `Roll back ${name}?`,
    text: `New matches get ${to ? "this version" : "the version before the current one"}. Running matches keep theirs until you roll it out.`,
    action: to ? "Make current" : "Roll back",
    danger: true,
    async run() {
      rollouts.get(name)?.cancel();
      /** @type {{ version: string }} */
      const now = await call("POST", path`modules/${name}/rollback`, { json: { to: to?.digest } });
      return `New matches of ${name} get ${now.version}.`;
    },
  });
}

function publish() {
  ask({
    title: "Publish a module",
    text: ["Choose a component that ", code("rookery build"), " has made. New matches get it at once; running ones when you roll it out."],
    fields: [
      { name: "file", label: "Component (.wasm)", type: "file", required: true },
      { name: "signature", label: "Signature, if the cluster asks for one" },
    ],
    action: "Publish",
    async run({ signature }, form) {
      const body = /** @type {File} */ (form.get("file"));
      if (/\.[cm]?[jt]s$/i.test(body.name)) throw new Error("this is a script; `rookery build` makes a component of it");
      /** @type {{ name: string, version: string, warning?: string }} */
      const published = await call("PUT", "modules", {
        body,
        headers: signature.trim() ? { "x-rookery-signature": signature.trim() } : {},
      });
      go(path`#/modules/${published.name}`);
      return `${published.name} ${published.version} is published. ${published.warning ?? ""}`;
    },
  });
}

/** @param {Api.Module} module */
function remove({ name, version, digest }) {
  ask({
    title: `Remove ${name} ${version}?`,
    text: "Its component is deleted from the database, and you can no longer roll back to it.",
    fields: [{ name: "force", label: "Also if recordings of matches need it", type: "checkbox" }],
    action: "Remove",
    danger: true,
    async run({ force }) {
      await call("DELETE", `${path`modules/${name}@${digest}`}${force ? "?force=true" : ""}`);
      return `${name} ${version} is removed.`;
    },
  });
}
