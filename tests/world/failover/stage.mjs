// The setup of every failover scenario: a primary, three nodes, races (matches of race.ts) of each durability, and small probe commits
// through each node.

import { Random } from "../../launch/random.mjs";
import { Record } from "../../launch/record.mjs";
import { sleep, until } from "../../rig/waiting.mjs";
import { closeBooks } from "../rig/closing.mjs";
import { Postgres, storeUrl } from "../rig/postgres.mjs";
import { Races } from "../rig/races.mjs";
import { Studio } from "../rig/studio.mjs";
import { Alarms } from "./alarms.mjs";
import { WITHIN_MS } from "./judge.mjs";
import { Probes } from "./probes.mjs";

export const DURABILITIES = ["memory", "replicated", "stored"];
const RACE_MS = 2000;
const PATIENCE_MS = 45_000;
/** How long the nodes are still observed after their deadline to recover (`WITHIN_MS`). */
const WATCH_MS = 5000;

export class Stage {
  record = new Record();
  /** The races (matches of race.ts) that run for the whole scenario. */
  lasting = [];

  static async create(site, games, { binary }) {
    const primary = await new Postgres(site, "primary").startEmpty();
    const studio = await Studio.create(site, { games, binary });
    studio.settings["jobs.retry_after"] = "1s";
    const stage = Object.assign(new Stage(), { site, primary, studio });
    const { record } = stage;
    return Object.assign(stage, {
      races: new Races({ studio, record, patienceMs: PATIENCE_MS }),
      probes: new Probes(studio),
      alarms: new Alarms(studio),
    });
  }

  /** Starts a standby, which streams through the relay `stream`. */
  async addStandby() {
    const stream = await this.site.relay(() => this.primary);
    return { stream, standby: await new Postgres(this.site, "standby").startStandby(stream) };
  }

  /** Gives each node a proxy of its own to the primary, followed in its URL by these other hosts. */
  async useProxies(...others) {
    const proxies = await Promise.all(this.studio.nodes.map(() => this.site.relay(() => this.primary)));
    for (const [at, node] of this.studio.nodes.entries()) node.settings["store.url"] = storeUrl(proxies[at], ...others);
    return proxies;
  }

  /** Names both servers in the nodes' URL. */
  useHosts(standby) {
    this.studio.settings["store.url"] = storeUrl(this.primary, standby);
  }

  async begin() {
    const { studio, races } = this;
    await studio.open();
    for (const [at, durability] of DURABILITIES.entries()) {
      this.lasting.push(...(await Promise.all(studio.nodes.map((node) => races.open(node, durability)))));
      races.keepRacing(studio.nodes[at], durability, new Random(durability), RACE_MS);
    }
    this.probes.start();
    this.alarms.start();
    await sleep(RACE_MS);
  }

  async awaitReplay(standby) {
    const position = await this.primary.administer("select pg_current_wal_lsn()");
    await until("the standby has caught up", () => standby.administer(`select 1 where pg_last_wal_replay_lsn() >= '${position}'`));
  }

  /** Promotes the standby, and returns the time from which it accepts writes. */
  async promote(standby) {
    await standby.promote();
    this.primary = standby;
    return Date.now();
  }

  /** Waits until the nodes' deadline to recover from an event at `since` has passed, plus some time to observe them afterwards. */
  watch(since) {
    return sleep(Math.max(0, since + WITHIN_MS + WATCH_MS - Date.now()));
  }

  move({ noted }) {
    return this.studio.nodes[0].ask("POST", `matches/${noted.id}/move`, {}, WITHIN_MS);
  }

  /** Finishes all races and stops the nodes. Returns the observations, and the contents of the database `primary`. */
  async end() {
    const [alarms] = await Promise.all([this.alarms.finish(), this.probes.finish(), this.races.finish()]);
    return {
      ...(await closeBooks(this, this.primary)),
      alarms,
      probes: this.probes.sent,
      nodes: this.studio.nodes.map(({ name }) => name),
    };
  }
}
