// The console's cluster page: the current problems, the nodes, and their metrics.

import { ask, button, toast } from "../actions.js";
import { call, path, sleep } from "../api.js";
import { h } from "../dom.js";
import { count, duration, matches, number } from "../format.js";
import { read } from "../live.js";
import { badge, callout, card, code, heading, link, loaded, quiet, table } from "../parts.js";
import { plots } from "../plots.js";
import { problemsOf } from "../problems.js";

/** @import { Source } from "../live.js" */

/** The pause between rounds of rebalancing. Their number is limited too, since new players may keep the nodes uneven for ever. */
const ROUND_EVERY_MS = 2000;
const ROUNDS_MAX = 150;

export function clusterPage() {
  /** @type {Source<Api.Cluster>} */
  const cluster = read("cluster");
  return [
    heading("Cluster", { actions: button("deploy", "Rebalance", rebalance) }),
    loaded(cluster, (value) => [!cluster.error && problems(value), totals(value), card("Nodes", nodes(value))]),
    plots(),
  ];
}

/** @param {Api.Cluster} cluster */
function problems(cluster) {
  const lines = problemsOf(cluster).map(({ tone, text, forget: name, match }) =>
    callout(tone, text, " ", match && link(path`#/matches/${match}`, "See one"), name && button("deploy", "Forget it", () => forget(name))),
  );
  return lines.length > 0 && card("What is wrong", h("div.stack.tight", {}, lines));
}

/**
 * Returns the state to show for a node. One that fails `/readyz` is shown as `unready`, although the mesh still calls it `ready`. A
 * database problem that all nodes share does not fail `/readyz`.
 * @param {Api.ClusterNode} node
 */
function shownState({ state, why }) {
  return state === "ready" && why && !why.startsWith("the store") ? "unready" : state;
}

/** @param {Api.Cluster} cluster */
function totals({ nodes, players, sessions, resting }) {
  const figures = [
    ["Nodes ready", `${nodes.filter((node) => shownState(node) === "ready").length} of ${nodes.length}`],
    ["Players online", number(players)],
    ["Sessions", number(sessions)],
    ["Live matches", number(nodes.reduce((sum, node) => sum + node.matches, 0))],
    ...(resting?.sleeping ? [["Sleeping matches", number(resting.sleeping)]] : []),
    ...(resting?.parked ? [["Parked matches", number(resting.parked)]] : []),
  ];
  const tiles = figures.map(([name, value]) => h("div.card", {}, h("dt", {}, name), h("dd", {}, value)));
  return h("dl.totals", {}, tiles);
}

/** @param {Api.Cluster} cluster */
function nodes({ nodes, leader, local }) {
  /** @param {Api.ClusterNode} node */
  const roles = ({ name }) => [name === leader && "leader", name === local?.name && "this console"].filter(Boolean).join(", ");
  const hasPlaces = nodes.some((node) => node.region || node.zone);
  return table(nodes, (node) => `${node.name} ${node.generation}`, [
    ["Node", (node) => [h("strong", {}, node.name), " ", quiet(roles(node))], "wide"],
    ["State", (node) => [badge(shownState(node)), node.since_ms !== undefined && quiet(` for ${duration(node.since_ms)}`)]],
    ["Sessions", (node) => (node.answered ? number(node.sessions) : "?"), "number"],
    ["Matches", (node) => (node.answered ? number(node.matches) : "?"), "number"],
    ["Round trip", (node) => node.rtt_ms !== null && `${node.rtt_ms.toFixed(1)} ms`, "number"],
    ["Version", (node) => node.version],
    hasPlaces && ["Place", (node) => [node.region, node.zone].filter(Boolean).join(", ")],
    ["Address", (node) => code(node.peer)],
    ["Actions", (node) => node.state === "ready" && button("deploy", "Drain", () => drain(node, node.name === local?.name)), "buttons"],
  ]);
}

/**
 * @param {Api.ClusterNode} node
 * @param {boolean} isOwn
 */
function drain(node, isOwn) {
  ask({
    title: `Drain ${node.name}?`,
    text: [
      `It hands ${matches(node.matches)} and ${count(node.sessions, "session")} to the other nodes, and then its process ends.`,
      isOwn && " It serves this console, so continue on another node.",
    ],
    action: "Drain",
    danger: true,
    async run() {
      /** @type {{ deadline_ms: number }} */
      const { deadline_ms } = await call("POST", path`nodes/${node.name}/drain`, { json: {} });
      return `${node.name} leaves within ${duration(deadline_ms)}.`;
    },
  });
}

/** @param {string} name */
function forget(name) {
  ask({
    title: `Forget ${name}?`,
    text: "Do this only if it will not return. Its matches stop waiting for it, and those that have no other copy are lost.",
    action: "Forget",
    danger: true,
    run: () => call("POST", path`nodes/${name}/forget`).then(() => `${name} is forgotten.`),
  });
}

function rebalance() {
  ask({
    title: "Rebalance the cluster?",
    text: "Matches, backups and sessions move from busy nodes to idle ones, a few at a time. Players notice a short pause.",
    action: "Rebalance",
    async run() {
      const total = { matches: 0, backups: 0, sessions: 0 };
      const moved = () => `${matches(total.matches)}, ${count(total.backups, "backup")} and ${count(total.sessions, "session")}`;
      for (let rounds = 0; rounds < ROUNDS_MAX; rounds++) {
        /** @type {typeof total} */
        const round = await call("POST", "cluster/rebalance", { json: {} });
        if (round.matches + round.backups + round.sessions === 0) return `Nothing more to move. Moved: ${moved()}.`;
        for (const kind of /** @type {const} */ (["matches", "backups", "sessions"])) total[kind] += round[kind];
        toast(`Moved so far: ${moved()}.`);
        await sleep(ROUND_EVERY_MS);
      }
      return `Moved ${moved()}. The nodes are still uneven.`;
    },
  });
}
