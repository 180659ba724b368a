// Runs one setup of the soak test: its nodes, and what its operator and modders do with each new edition of the game.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { onHost } from "../../rig/addresses.mjs";
import { Cluster } from "../../rig/cluster.mjs";
import { Modder, renamed } from "../mods/modders.mjs";
import { openStore } from "../realm/stage.mjs";
import { command } from "../rig/games.mjs";
import { Site, say } from "../rig/site.mjs";

/** @import { Edition } from "./editions.mjs" */
/** @import { Random } from "../../launch/random.mjs" */

/** The nodes' settings. Every configurable retention time is short, so that the cleanup can be seen to work. */
const SETTINGS = {
  "matches.records_for": "30s",
  "matches.recordings_for": "30s",
  "matches.empty_after": "5s",
  "modules.boxes.record": "all",
  "backend.keys_for": "1h",
  "backend.ledger_for": "30s",
  "ops.audit_for": "30s",
  "releases.keep": "2",
  "releases.keep_for": "1s",
  // Other work on the machine starves the compiler of mods, whose limits count the time of day.
  "mods.compile_timeout": "280s",
  "mods.quotas.compile_time": "1h",
};

/** The timeout for starting the nodes. It is long because each node compiles the script engine itself. */
const START_MS = 600_000;

export class Venue {
  /** @type {Record<string, number>} How often each deed has succeeded. */
  done = {};
  /** @type {Record<string, string[]>} Why deeds have failed. */
  failed = {};
  /** @type {string[]} The mods that can be played. */
  mods = [];
  /** The path of the script that the active release's page loads. */
  script = "";
  /** @type {{ modder: any, name: string, number: number }[]} The mods that come and go, newest first. */
  #passing = [];
  /** @type {any} */
  #veteran;
  #turns = 0;

  /** @type {(setup: string, options: { binary: string, logs: string }, random: Random) => Promise<Venue>} */
  static async open(setup, { binary, logs }, random) {
    const site = new Site(join(logs, setup));
    const { store, size } = await openStore(site, setup);
    const addresses = Array.from({ length: size }, () => onHost(site.host()));
    const settings = { "store.url": store.url, ...SETTINGS };
    const cluster = new Cluster({ dir: site.dir, logs: site.logs, binary, compiled: {}, startMs: START_MS, settings }, addresses);
    if (size === 1) delete cluster.settings["cluster.seeds"];
    for (const node of cluster.nodes) {
      const temporary = join(site.dir, node.name, "TMPDIR");
      mkdirSync(temporary, { recursive: true, mode: 0o700 });
      node.wrapper = ["env", `TMPDIR=${temporary}`];
    }
    site.onClose(() => cluster.kill());
    return new Venue(setup, site, store, await cluster.start(), binary, random);
  }

  /** @param {string} setup @param {Site} site @param {any} store @param {Cluster} cluster @param {string} binary @param {Random} random */
  constructor(setup, site, store, cluster, binary, random) {
    this.setup = setup;
    this.site = site;
    this.store = store;
    this.cluster = cluster;
    this.binary = binary;
    this.random = random;
  }

  anyNode() {
    return this.cluster.any(this.random);
  }

  /** @type {(deed: string, act: () => Promise<unknown>) => Promise<void>} Counts a deed. The judge decides what its failures mean. */
  async attempt(deed, act) {
    try {
      await act();
      this.done[deed] = (this.done[deed] ?? 0) + 1;
    } catch (/** @type {any} */ error) {
      const why = error.stderr?.trim().split("\n").slice(-3).join(" ") ?? error.message;
      this.failed[deed] = [...(this.failed[deed] ?? []), why];
      say(`${this.setup}: ${deed}: ${why}`);
    }
  }

  /** @param {Edition} edition */
  async deploy({ words, script }) {
    await this.attempt("deploy", () => command(this.binary, "deploy", ...words, "--upgrade", "--ops", this.anyNode().opsUrl));
    this.script = script;
  }

  /**
   * Runs one round of the modders' actions. One mod gets each new version. A new modder also publishes a mod, which the next rounds
   * upgrade, suspend under its players, and erase.
   * @param {Edition} edition
   */
  async mod({ mod }) {
    const number = ++this.#turns;
    /** @type {(modder: any, number: number) => Promise<string>} */
    const publish = async (modder, number) => {
      const answer = await Object.assign(modder, { node: this.anyNode() }).ask("PUT", "/modules?upgrade=true", renamed(mod, number));
      if (answer.code) throw new Error(`${answer.message} ${answer.details?.reason ?? ""}`);
      return answer.name;
    };
    const [young, old, oldest] = this.#passing;
    const playable = /** @type {string[]} */ ([]);
    await this.attempt("version of a mod", async () => {
      this.#veteran ??= await Modder.add(this.anyNode(), "veteran");
      playable.push(await publish(this.#veteran, 0));
    });
    if (young) await this.attempt("version of a mod", async () => playable.push(await publish(young.modder, young.number)));
    await this.attempt("modder", async () => {
      const modder = await Modder.add(this.anyNode(), `modder-${number}`);
      this.#passing = [{ modder, number, name: await publish(modder, number) }, ...this.#passing.slice(0, 2)];
      playable.push(this.#passing[0].name);
    });
    this.mods = playable;
    if (old) await this.attempt("suspension", () => this.anyNode().ask("POST", `mods/${old.name}/suspension`, { suspended: true }));
    if (oldest) await this.attempt("erasure of a mod", () => this.#erase(oldest));
  }

  /** @param {{ modder: any, name: string }} mod */
  async #erase({ modder, name }) {
    while ((await this.anyNode().ask("DELETE", `mods/${name}`)).more);
    await this.anyNode().ask("DELETE", `operators/${modder.name}`);
  }
}
