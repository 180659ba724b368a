// Runs one seed on a cluster of its own: the players join, the scenarios run in turn, and then the alerts get time to resolve.

import { Random } from "../../launch/random.mjs";
import { sleep, until } from "../../rig/waiting.mjs";
import { openCluster } from "../realm/stage.mjs";
import { openDatabase } from "./databases.mjs";
import { Desk, probe } from "./desk.mjs";
import { Director } from "./director.mjs";
import { Project } from "./game.mjs";
import { closingScenes, drawScenes } from "./plan.mjs";
import { Player } from "./player.mjs";
import { Prometheus } from "./prometheus.mjs";
import { emptyRun } from "./record.mjs";
import { FACTOR, windows } from "./rules.mjs";
import { Witness } from "./witness.mjs";

/** @import { Site } from "../rig/site.mjs" */
/** @import { Run } from "./record.mjs" */
/**
 * @typedef {object} Stage
 * @property {Site} site
 * @property {import("../../rig/cluster.mjs").Cluster} cluster
 * @property {import("./databases.mjs").Database} database
 * @property {Prometheus} prometheus
 * @property {Project} project
 * @property {Desk} desk
 * @property {Player[]} players
 * @property {(place: "world" | "match") => Player} admit
 * @property {() => import("../../rig/node.mjs").Node} choose The load balancer's choice.
 * @property {Run} run
 */
/** @typedef {{ client: any, rules: string, compiled: string, options: any }} Given */

const SETTINGS = { "cluster.timing": "short", "store.wait": "60s" };
/**
 * The initial number of players in the world and in ordinary matches. Each of the latter has a match of their own, so that every node gets
 * some.
 */
const PLAYERS = { world: 4, match: 6 };
/**
 * How long the cluster is left idle at the end of a run. The run then also waits until the alerts that look back ten minutes or less
 * (`WINDOW_MS`, scaled) have resolved.
 */
const QUIET_MS = 15_000;
const WINDOW_MS = 600_000 / FACTOR;

/** @type {Promise<unknown>} A start is the busiest part of a run, so the runs take turns at it. */
let opened = Promise.resolve();

/** @type {(seed: number, setup: string, site: Site, given: Given, story: string[]) => Promise<Run>} The story also tells of a run that breaks off. */
export async function playSeed(seed, setup, site, given, story) {
  const { short, linger } = given.options;
  const random = new Random(`${seed}/${setup}`);
  const opening = opened.then(() => openStage(site, setup, given, random, story));
  opened = opening.catch(() => {});
  const stage = await opening;
  const { run, cluster, prometheus } = stage;
  const witness = new Witness(stage);
  const director = Object.assign(new Director(stage, witness), { story });
  const size = cluster.nodes.length;

  // A new cluster has no zones and no leader at first.
  await witness.silence(0);
  run.from = Date.now();
  let isOver = false;
  site.onClose(() => {
    isOver = true;
  });
  for (const node of cluster.nodes) probe(node, run.probes, () => isOver);
  const scenes = drawScenes(random.fork("scenes"), size, short);
  for (const scene of short ? scenes : [...scenes, ...closingScenes(random.fork("closing"), size)]) await director.play(scene);

  if (!short) await sleep(QUIET_MS);
  await witness.silence(linger ? Math.max(...Object.values(run.windows)) : short ? 0 : WINDOW_MS);
  const firings = await prometheus.firings();
  director.tell(`the end; alerts that still look back: ${(await prometheus.active()).join(", ") || "none"}`);
  return structuredClone({ ...run, firings, to: Date.now(), crashes: cluster.nodes.flatMap(({ crashes }) => crashes) });
}

/** @type {(site: Site, setup: string, given: Given, random: Random, story: string[]) => Promise<Stage>} */
async function openStage(site, setup, { client, rules, compiled, options }, random, story) {
  const { binary } = options;
  // Only a match without a backup shows what a stop loses.
  const durability = random.chance(0.3) && !options.short ? "replicated" : "memory";
  story.push(`ordinary matches have the durability ${durability}`);
  const project = new Project(site, durability);
  const [database, game] = await Promise.all([openDatabase(site, setup), project.first(binary, compiled)]);
  const own = database.urls.map((url) => ({ "store.url": url }));
  const settings = {
    ...SETTINGS,
    "drain.deadline": options.short ? "6s" : "12s",
  };
  const cluster = await openCluster(site, { binary, game, store: { url: database.urls[0] }, size: own.length, settings, own });
  const prometheus = new Prometheus(site, cluster.nodes, rules);
  const desk = new Desk({ binary, logs: site.logs }, database, project);
  const balancing = random.fork("balancer");
  const choose = () => cluster.any(balancing);

  // With two releases a rollback may come first.
  for (let count = 0; count < (options.short ? 1 : 2); count++) {
    if (count > 0) project.edit();
    const { code, stderr } = await desk.deploy(choose());
    if (code !== 0) throw new Error(`a first deploy has failed: ${stderr}`);
  }

  const names = cluster.nodes.map(({ name }) => name);
  const run = emptyRun(names, windows(rules));
  const crowd = { client, balancer: site.host(), choose, heard: run };
  /** @type {Player[]} */
  const players = [];
  const admit = (/** @type {"world" | "match"} */ place) => {
    players.push(new Player(`Bot ${players.length + 1}`, place, crowd, random.fork(players.length)));
    return players.at(-1);
  };
  site.onClose(() => {
    for (const player of players) player.close();
  });
  for (const [place, count] of Object.entries(PLAYERS)) for (let at = 0; at < count; at++) admit(place);
  const waiting = () => players.filter(({ playedAt }) => !playedAt).map(({ name, lastError }) => `${name} (${lastError})`);
  await until(
    () => `all play, but not ${waiting().join(", ")}`,
    () => waiting().length === 0,
  );
  await until("Prometheus reaches every node", () => prometheus.seesAll());
  return { site, cluster, database, prometheus, project, desk, players, admit, choose, run };
}
