// Generates a seed's scenarios (scenes). A scene has faults, and commands that an operator runs during them. Every seed includes each kind
// of fault and of command.

/** @import { Random } from "../../launch/random.mjs" */

/**
 * A stop of the nodes with these indexes. With `againMs` the signal comes a second time. With `moves` they return at new addresses.
 * @typedef {{ nodes: number[], signal: "SIGTERM" | "SIGINT", againMs?: number, moves: boolean, atMs: number }} Stop
 */
/**
 * @typedef {object} Scene
 * @property {{ kind: "deploy" | "rollback", atMs: number }} [release]
 * @property {Stop} [stop]
 * @property {{ node: number, atMs: number, forMs: number, outlasts?: boolean }} [freeze] With `outlasts` it ends with the scene's command.
 * @property {{ node?: number, isSilent: boolean }} [away] The database is away for all nodes, or for one.
 * @property {{ atMs?: number }} [failover] The standby is cut off first. It is promoted at this time, or else after the orders.
 * @property {Stop} [restore] The backup is taken first. After the orders come this stop and the restore.
 * @property {Stop} [noRoom] After the orders comes this stop, and a start with too little `limits.memory` for any match.
 */

/** The range of delays before a stop signal is repeated. A node treats a second signal within a second as part of the first. */
const AGAIN_MS = /** @type {const} */ ([5, 300]);
/** The range of durations for which a node is frozen. A node is suspected after 2.3 s, and its lease lasts 5 s. */
const FREEZE_MS = /** @type {const} */ ([3000, 12_000]);

/** @type {(random: Random, size: number, isShort: boolean) => Scene[]} */
export function drawScenes(random, size, isShort) {
  const all = Array.from({ length: size }, (_, at) => at);
  const [frozen, ...others] = random.shuffled(all);
  const another = () => random.pick(others) ?? frozen;
  /** @type {(nodes: number[], isDoubled?: boolean) => Stop} It comes after a freeze of its scene has begun. */
  const stop = (nodes, isDoubled = random.chance(0.3)) => ({
    nodes,
    signal: random.pick(["SIGTERM", "SIGTERM", "SIGINT"]),
    ...(isDoubled && { againMs: random.between(...AGAIN_MS) }),
    moves: random.chance(0.5),
    atMs: random.between(2000, 5000),
  });
  const some = () => (random.chance(0.5) ? all : [another()]);
  const release = (/** @type {"deploy" | "rollback"} */ kind) => ({ kind, atMs: random.between(0, 1500) });
  const freeze = () => ({ node: frozen, atMs: random.between(0, 1900), forMs: random.between(...FREEZE_MS) });
  const away = (/** @type {number | undefined} */ node) => ({ node, isSilent: random.chance(0.5) });

  /** @type {Record<string, Scene>} */
  const scenes = {
    outage: { away: away(undefined), stop: stop(isShort ? all : some()) },
    restore: { restore: stop(all, isShort || undefined) },
    doubled: { stop: stop(isShort ? all : some(), true) },
    freeze: { freeze: freeze() },
    noRoom: { noRoom: stop(all) },
    cut: { away: away(another()) },
    failover: { failover: random.chance(0.3) ? { atMs: random.between(3000, 9000) } : {}, release: release("deploy") },
  };
  const { outage, restore, doubled, noRoom, cut, failover } = scenes;
  if (isShort) return random.shuffled(size > 1 ? [doubled, failover] : [outage, restore]);

  scenes.freeze.release = release(random.pick(["deploy", "rollback"]));
  // The command then lists the matches without one node's answer.
  if (size > 1 && random.chance(0.7)) Object.assign(scenes.freeze.freeze, { atMs: 0, outlasts: true });
  const rest = size > 1 ? [outage, restore, doubled, cut] : [outage, restore, doubled];
  const [first, second] = random.shuffled(rest);
  first.release = release(scenes.freeze.release.kind === "deploy" ? "rollback" : "deploy");
  if (random.chance(0.5)) second.release = release("deploy");
  if (size === 1) return random.shuffled([...rest, scenes.freeze, noRoom]);

  // Nodes notice lost writes by what they remember, so not all of them stop beside a failover.
  random.pick([cut, failover, scenes.freeze]).stop = stop([another()]);
  random.pick([outage, restore, doubled, cut, failover]).freeze = freeze();
  return random.shuffled([...rest, scenes.freeze, noRoom, failover]);
}

/** @type {(random: Random, size: number) => Scene[]} The last scenes, after which a match that only lives in a node's memory is found out. */
export function closingScenes(random, size) {
  const nodes = Array.from({ length: size }, (_, at) => at);
  return [{ release: { kind: "deploy", atMs: 0 } }, { stop: { nodes, signal: "SIGTERM", moves: random.chance(0.5), atMs: 0 } }];
}
