// The launch test's simulated operator, who pages through the routes that the console reads, and erases players.

import { sleep } from "../rig/waiting.mjs";
import { MODULE } from "./game.mjs";

const PAGES = 4;
const CLICK_MS = 300;
const ERASE_EVERY_MS = 2000;
const OVERVIEWS = ["cluster", "cluster/history", "modules", "leaderboards", "queues", "schedules", "content"];
const LISTS = ["players", "players?query=Player%201", "players?only=banned", "groups", "matches", "records", "audit", "jobs?state=waiting"];
const HOLDINGS = ["", "/storage", "/counters", "/scores", "/relations?kind=member", "/notifications", "/chat"];

export class Operator {
  #isWorking = true;
  #tasks = [];

  constructor({ cluster, record, stored, bots }) {
    Object.assign(this, { cluster, record, stored, bots });
  }

  start(random) {
    const repeat = async (own, errand) => {
      while (this.#isWorking) if (!(await this.record.errand(() => errand(own)))) await sleep(CLICK_MS);
    };
    this.#tasks = [repeat(random.fork("console"), (own) => this.#browse(own)), repeat(random.fork("erasures"), (own) => this.#erase(own))];
  }

  finish() {
    this.#isWorking = false;
    return Promise.all(this.#tasks);
  }

  /**
   * Sends and records an operator's request. If it fails because its node has left the cluster meanwhile, it is retried on another node.
   */
  #ask(kind, random, method, path) {
    return this.record.request(`operator: ${kind}`, async () => {
      const node = this.cluster.any(random);
      return node.ask(method, path).catch((error) => {
        if (node.isListed) throw error;
        return this.cluster.any(random).ask(method, path);
      });
    });
  }

  async #browse(random) {
    const read = async (path) => {
      await sleep(CLICK_MS);
      return this.#ask("console", random, "GET", path);
    };
    await read(random.pick(OVERVIEWS));
    const list = random.pick([...LISTS, `leaderboards/${MODULE}/rating`]);
    const first = `${list}${list.includes("?") ? "&" : "?"}limit=50`;
    let page = await read(first);
    for (let left = PAGES - 1; left > 0 && page.cursor; left--) page = await read(`${first}&cursor=${encodeURIComponent(page.cursor)}`);
    const player = this.stored.next().value?.id;
    if (!player) return;
    await read(`players/${player}${random.pick(HOLDINGS)}`);
    await read(random.pick([`ledger/${MODULE}?owner=${player}&name=gold`, `records?player=${player}`]));
  }

  async #erase(random) {
    const player = (random.chance(0.5) && this.bots.gone.pop()) || this.stored.next().value;
    if (player) {
      const erased = { gold: player.gold, isDone: false };
      this.record.erased[player.id] = erased;
      while (!erased.isDone && this.#isWorking) erased.isDone = (await this.#ask("erasure", random, "DELETE", `players/${player.id}`)).done;
    }
    await sleep(random.between(0, 2 * ERASE_EVERY_MS));
  }
}
