// Derives plain-language problem reports from the cluster view. `rookery status` finds the same problems in the same data.

import { duration, matches, sentence } from "./format.js";

/** The clock difference from which on nodes warn about each other's clocks. */
const CLOCKS_APART_MS = 2000;

/** @typedef {{ tone: "warn" | "bad", text: string, forget?: string, match?: string }} Problem */

/**
 * Returns the problems, the worst first. A problem's `forget` names a node that an operator may declare dead, and its `match` an affected
 * match.
 * @param {Api.Cluster} cluster
 * @returns {Problem[]}
 */
export function problemsOf(cluster) {
  const found = cluster.nodes.flatMap((node) => ofNode(node, cluster.nodes.length === 1));
  /** @param {string} text */
  const warn = (text) => found.push({ tone: "warn", text });
  for (const { name, silent_ms, stranded, left_ms } of cluster.silent ?? []) {
    const text = `${name} has been silent for ${duration(silent_ms)}.`;
    if (stranded === 0) warn(text);
    else found.push({ tone: "bad", text: `${text} Waiting for it, for ${duration(left_ms)} more: ${matches(stranded)}.`, forget: name });
  }
  for (const { key, nodes } of cluster.differing ?? []) {
    warn(`The setting ${key} differs between nodes: ${nodes.map((group) => group.join(", ")).join(" | ")}. Give all the same value.`);
  }
  const overslept = cluster.resting?.overslept;
  if (overslept)
    found.push({ tone: "bad", text: `Asleep with timers that are over 30 s late: ${matches(overslept)}. Add a node or memory.` });
  const unwakeable = cluster.resting?.unwakeable;
  if (unwakeable)
    found.push({
      tone: "bad",
      text: `Asleep and cannot be woken: ${matches(unwakeable)}. They are marked in the list of sleeping matches.`,
    });
  for (const { count, module, example, why } of cluster.unresumed ?? []) {
    found.push({ tone: "bad", text: `Parked and cannot be resumed: ${matches(count)} of ${module}: ${why}.`, match: example });
  }
  for (const { count, module, example } of cluster.not_upgraded ?? []) {
    found.push({
      tone: "warn",
      text: `The last upgrade of ${module} has not reached ${matches(count)}. Roll it out again.`,
      match: example,
    });
  }
  for (const { world, why } of cluster.offline_worlds ?? []) found.push({ tone: "bad", text: `The world ${world} is not online: ${why}.` });
  const { local } = cluster;
  if (local?.isolated) warn(`${local.name} does not trust its view of the others, and takes over no matches. Compare with another node.`);
  if (local?.health) warn(`${local.name} may be overloaded or cut off: its local health is ${local.health}, where 8 is the worst.`);
  if (local && local.keys > local.keys_soft) warn(`${local.name} has ${local.keys} keys in gossip, and may have ${local.keys_hard}.`);
  for (const { kind, source, last_error } of cluster.sources) {
    const isKnown = cluster.nodes.some(({ peer, answered }) => peer === source && !answered);
    if (last_error && !isKnown) warn(sentence(`the ${kind === "dns" ? "DNS name" : kind} ${source} leads to no node: ${last_error}`));
  }
  for (const { address, why, last_ms } of cluster.refused ?? []) {
    warn(sentence(`the peer ${address} was refused ${duration(last_ms)} ago: ${why}`));
  }
  return found.sort((one, other) => one.tone.localeCompare(other.tone));
}

/**
 * @param {Api.ClusterNode} node
 * @param {boolean} isAlone
 */
function ofNode(node, isAlone) {
  const { name, state, why, suspicion } = node;
  const heard = node.heard_ms === undefined ? "" : ` It was last heard ${duration(node.heard_ms)} ago.`;
  /** @type {Problem[]} */
  const found = [];
  /** @type {(tone: Problem["tone"], text: string, more?: Partial<Problem>) => void} */
  const add = (tone, text, more) => void found.push({ tone, text, ...more });
  if (suspicion) add("warn", `${name} has not answered for ${duration(suspicion.since_ms)}, and may be down.${heard}`);
  else if (why?.startsWith("the store")) add("bad", `${name} says that ${why.replace("store", "database")}.`);
  else if (why?.startsWith("it cannot write"))
    add("bad", `${name} takes no new players, since ${why.replace("the store", "the database")}.`);
  else if (why) add("warn", `${name} takes no players: ${why}.`);
  else if (state === "dead") add("bad", `${name} is dead.${heard}`, { forget: name });
  else if (state !== "leaving" && !node.answered) add("warn", `${name} did not answer within a second.${heard}`);
  const ahead = node.clock_ahead_ms ?? 0;
  if (Math.abs(ahead) >= CLOCKS_APART_MS) {
    add("warn", `The clock of ${name} is ${duration(Math.abs(ahead))} ${ahead > 0 ? "ahead" : "behind"}. Have all nodes set by NTP.`);
  }
  const normal = isAlone ? " That is normal for the only node. After a crash, only zones and stored matches continue." : "";
  if (node.without_backup) add("warn", `${name} has ${matches(node.without_backup)} without a backup on another node.${normal}`);
  for (const { count, module, example, why } of node.unsaved ?? []) {
    add("bad", `${name} does not save ${matches(count)} of ${module}: ${why}.`, { match: example });
  }
  for (const { count, module, example, why } of node.waiting ?? []) {
    add("bad", `On ${name}, something waits in ${matches(count)} of ${module}: ${why}.`, { match: example });
  }
  if (node.awaiting_room) add("bad", `${name} has no room for ${matches(node.awaiting_room)} that it took over. Add a node or memory.`);
  if (node.outdated) add("warn", `${name} serves an older version of ${node.outdated.join(", ")}: the newest is not compiled there.`);
  if (node.others_lack) add("warn", `If ${name} dies, the other nodes lack ${node.others_lack} for its matches.`);
  return found;
}
