// Carries out the scenarios of plan.mjs, and records each action. It waits for conditions, but checks nothing.

import { onHost } from "../../rig/addresses.mjs";
import { inTime, sleep, within } from "../../rig/waiting.mjs";
import { leftBehind } from "./exits.mjs";

/** @import { Node } from "../../rig/node.mjs" */
/** @import { Scene, Stop } from "./plan.mjs" */
/** @import { Act } from "./record.mjs" */
/** @import { Stage } from "./seed.mjs" */

/** A memory limit with a mistyped unit, which is too small for any match. */
const NO_MEMORY = "4MiB";
/**
 * How long to wait for the database rows after a command exits. A row may be written just after the response that the command waited for.
 */
const ROWS_MS = 2000;
const NEWCOMERS_MS = 30_000;
/** The longest that a freeze is extended while a deploy or rollback runs. The command may itself be waiting for the frozen node. */
const OUTLASTS_MS = 25_000;

export class Director {
  /** @type {string[]} */
  story = [];
  #scene = -1;
  /** Counts the beginnings and ends of restores and failovers. */
  #turns = 0;

  /**
   * @param {Stage} stage
   * @param {import("./witness.mjs").Witness} witness
   */
  constructor(stage, witness) {
    Object.assign(this, { stage, witness, nodes: stage.cluster.nodes });
  }

  /** @type {(scene: Scene) => Promise<void>} When it returns, all nodes run and the scene's aftermath is noted. */
  async play(scene) {
    const { database, run, desk } = this.stage;
    const from = Date.now();
    this.#scene++;
    const before = await desk.read();
    const restore = scene.restore && (await database.backUp());
    const promote = scene.failover && (await database.cutStandbyOff());
    if (restore || promote) {
      this.tell(restore ? "a backup is taken" : "the standby is cut off");
      await this.#admitNewcomers();
    }

    const failingOver = scene.failover?.atMs && sleep(scene.failover.atMs).then(() => this.#goBack("failover", promote));
    const releasing = scene.release && sleep(scene.release.atMs).then(() => this.#release(scene.release.kind));
    // A command would try a node's old address for a minute.
    const stop = scene.stop && { ...scene.stop, moves: scene.stop.moves && !releasing };
    await Promise.all([
      failingOver,
      releasing,
      scene.freeze && this.#freeze(scene.freeze, releasing),
      scene.away ? this.#takeDatabaseAway({ away: scene.away, stop }) : stop && this.#restart(stop),
    ]);
    if (promote && !failingOver) await this.#goBack("failover", promote);
    if (restore) await this.#restore(scene.restore, restore);
    if (scene.noRoom) await this.#startWithoutRoom(scene.noRoom);

    const aftermath = await this.witness.aftermath(from, before, Boolean(promote), (what) => this.tell(what));
    run.aftermaths.push(aftermath);
    // A failover may have undone what a stop wrote.
    for (const act of run.acts) if (act.kind === "stop" && act.scene === this.#scene && !promote) act.after ??= aftermath.look.reading;
  }

  tell(/** @type {string} */ what) {
    this.story.push(`${((Date.now() - this.stage.run.from) / 1000).toFixed(1).padStart(7)} s  ${what}`);
  }

  /** @type {(kind: Act["kind"], facts?: Partial<Act>) => Act} */
  #begin(kind, facts) {
    const act = { kind, scene: this.#scene, from: Date.now(), to: Number.MAX_SAFE_INTEGER, ...facts };
    this.stage.run.acts.push(act);
    return act;
  }

  /**
   * Adds two new players, and waits until they have played and made a purchase. Their accounts and purchases are in no backup and on no
   * standby.
   */
  async #admitNewcomers() {
    const { admit, run } = this.stage;
    const newcomers = [admit("world"), admit("match")];
    await within(NEWCOMERS_MS, () => newcomers.every(({ id, playedAt }) => playedAt && run.purchases.some(({ player }) => player === id)));
  }

  async #release(/** @type {"deploy" | "rollback"} */ kind) {
    const { desk, project, choose } = this.stage;
    const before = await desk.read();
    const [node, build] = [choose(), kind === "deploy" ? project.edit() : undefined];
    const act = this.#begin(kind, { before, build });
    this.tell(`${kind}${build ? ` of ${build}` : ""} through ${node.name}`);
    const turns = this.#turns;
    const { code, stdout, stderr } = await (build ? desk.deploy(node, "--upgrade") : desk.type(node, "deploy", "--rollback", "--upgrade"));
    Object.assign(act, { code, output: stderr + stdout, exitAt: Date.now(), to: Date.now() });
    this.tell(`the ${kind} exits with ${code}${code === 0 ? "" : `: ${stderr.trim().split("\n").at(-1)}`}`);
    const turnsAtExit = this.#turns;
    await within(ROWS_MS, async () => {
      act.after = await desk.read();
      return code !== 0 || leftBehind(act).length === 0;
    });
    // The players get a turn to hear which build answers.
    await sleep(1000);
    // A command cannot know of a failover that comes after its last look at the rows.
    const isRecent = turns !== turnsAtExit && this.stage.run.acts.some((it) => it.kind === "failover" && it.to > act.exitAt - ROWS_MS);
    if (turnsAtExit !== this.#turns || isRecent) act.after = undefined;
  }

  /** @type {(freeze: NonNullable<Scene["freeze"]>, releasing?: Promise<void>) => Promise<void>} */
  async #freeze({ node: at, atMs, forMs, outlasts }, releasing) {
    await sleep(atMs);
    const node = this.nodes[at];
    const { name, pid } = node;
    if (!pid) return;
    const act = this.#begin("freeze", { node: name });
    this.tell(`${name} is frozen`);
    node.stop();
    await sleep(forMs);
    if (outlasts) await inTime(OUTLASTS_MS, releasing).catch(() => {});
    await this.witness.sight("freeze", [node], act.from);
    // The node may have been told to stop meanwhile, and then the rig no longer has its process.
    process.kill(pid, "SIGCONT");
    node.isListed = node.pid === pid;
    act.to = Date.now();
    this.tell(`${name} goes on`);
  }

  /**
   * Runs a scenario's database outage. A planned stop of nodes comes after the outage has been observed, unless other nodes stay up to
   * show it. Stopped nodes restart when the database is back.
   */
  async #takeDatabaseAway(/** @type {Scene} */ { away, stop }) {
    const cut = this.nodes[away.node];
    const isEarly = stop && !cut && stop.nodes.length < this.nodes.length;
    /** @type {Act} */
    let act;
    /** @type {Act[]} */
    let stops = [];
    const meanwhile = async () => {
      act = this.#begin(cut ? "cut" : "outage", { node: cut?.name });
      this.tell(`the database is ${away.isSilent ? "silent" : "down"} for ${cut?.name ?? "all"}`);
      const stopping = isEarly && sleep(stop.atMs).then(() => this.#stop(stop));
      const staying = this.nodes.filter((_, at) => !isEarly || !stop.nodes.includes(at));
      await this.witness.sight(act.kind, cut ? [cut] : staying, act.from);
      if (stop) stops = await (stopping || this.#stop(stop));
      act.to = Date.now();
    };
    await this.stage.database.away(meanwhile, away);
    this.tell("the database is back");
    if (stop) await this.#start(stop, stops);
  }

  async #restart(/** @type {Stop} */ stop) {
    await sleep(stop.atMs);
    await this.#start(stop, await this.#stop(stop));
  }

  /** @type {(stop: Stop) => Promise<Act[]>} */
  async #stop({ nodes, signal, againMs }) {
    const before = await this.stage.desk.read();
    const stopOne = async (/** @type {Node} */ node) => {
      const { name, pid } = node;
      const act = this.#begin("stop", { node: name, before, isDoubled: againMs !== undefined });
      const again = act.isDoubled && pid && setTimeout(() => process.kill(pid, signal), againMs);
      act.code = await (signal === "SIGINT" ? node.interrupt() : node.drain());
      clearTimeout(again);
      act.exitAt = Date.now();
      this.tell(`${name} exits with ${act.code}`);
      return act;
    };
    const stopped = nodes.map((at) => this.nodes[at]);
    this.tell(`${signal} to ${stopped.map(({ name }) => name).join(", ")}${againMs ? `, and again after ${againMs.toFixed(0)} ms` : ""}`);
    return Promise.all(stopped.map(stopOne));
  }

  /** @type {(stop: Stop, acts: Act[]) => Promise<void>} */
  async #start({ nodes, moves }, acts) {
    const { site, prometheus } = this.stage;
    const started = nodes.map((at) => this.nodes[at]);
    // Only Prometheus and the commands know this listener, and peers keep finding the node by their seeds.
    if (moves) for (const node of started) node.ops = onHost(site.host()).ops;
    prometheus.discover();
    for (const act of acts) act.startAt = Date.now();
    await Promise.all(started.map((node) => node.start()));
    for (const act of acts) act.to = Date.now();
    this.tell(`started${moves ? " at a new address" : ""}: ${started.map(({ name }) => name).join(", ")}`);
  }

  /** @type {(kind: "failover" | "restore", work: () => Promise<unknown>) => Promise<void>} */
  async #goBack(kind, work) {
    const act = this.#begin(kind);
    this.#turns++;
    await work();
    this.#turns++;
    act.to = Date.now();
    this.tell(kind === "restore" ? "the backup is restored" : "the standby is promoted");
  }

  /** @type {(stop: Stop, restore: () => Promise<unknown>) => Promise<void>} It follows docs/guides/operations/backups.md. */
  async #restore(stop, restore) {
    const stops = await this.#stop(stop);
    const after = await this.stage.desk.read();
    for (const act of stops) Object.assign(act, { after, isAllDown: true });
    await this.#goBack("restore", restore);
    await this.#start(stop, stops);
  }

  async #startWithoutRoom(/** @type {Stop} */ stop) {
    const { cluster, desk } = this.stage;
    const stops = await this.#stop(stop);
    const after = await desk.read();
    for (const act of stops) Object.assign(act, { after, isAllDown: true });
    const act = this.#begin("no room");
    this.tell(`the nodes get ${NO_MEMORY} of memory`);
    cluster.settings["limits.memory"] = NO_MEMORY;
    await this.#start(stop, stops);
    await this.witness.sight("no room", this.nodes, act.from);
    const plain = { ...stop, againMs: undefined, moves: false };
    const again = await this.#stop(plain);
    delete cluster.settings["limits.memory"];
    await this.#start(plain, again);
    act.to = Date.now();
  }
}
