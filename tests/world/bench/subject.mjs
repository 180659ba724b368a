// Runs one build for `scripts/bench database`: three nodes on their own PostgreSQL server, and pairs of signed-in players.

import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { agreement, makeMove, seated } from "../../launch/bots.mjs";
import { sync } from "../../launch/client.mjs";
import { inTime, sleep } from "../../rig/waiting.mjs";
import { Postgres, storeUrl } from "../rig/postgres.mjs";
import { Site } from "../rig/site.mjs";
import { Studio } from "../rig/studio.mjs";
import { median } from "./requests.mjs";

export const AT_ONCE = 16;
/**
 * The wait after matches have ended. It is longer than `matches.store_every`, so that a match's last save and the deletion of its webhook
 * are measured too.
 */
const SETTLE_MS = 1300;
const MATCH_MS = 120_000;
const STATISTICS = {
  shared_preload_libraries: "pg_stat_statements",
  "pg_stat_statements.track": "none",
  "pg_stat_statements.track_planning": "on",
  // It comes once a minute, and would fall into one build's turn.
  autovacuum: "off",
};

export class Subject {
  #pairs = [];
  #tables = [];

  static async start(name, binary, games, { logs, think }) {
    const site = new Site(join(logs, name));
    const postgres = await new Postgres(site, "postgres").startEmpty(STATISTICS);
    await postgres.administer("create extension pg_stat_statements");
    const studio = await (await Studio.create(site, { games, binary, url: storeUrl(postgres) })).open();
    const subject = Object.assign(new Subject(), { name, postgres, studio, think });
    for (let at = 0; at < AT_ONCE; at++)
      subject.#pairs.push(await Promise.all([at, at + 1].map((of) => studio.guest(studio.nodes[of % 3]))));
    return subject;
  }

  /** PostgreSQL's CPU time during some work, and how long that took. */
  async cpu(work) {
    const [before, began] = [this.postgres.cpuMs(), performance.now()];
    const result = await work();
    return { used: this.postgres.cpuMs() - before, ms: performance.now() - began, result };
  }

  /** The nodes' statements during some work. Counting costs CPU time, so it is off otherwise. */
  async statements(work) {
    await this.postgres.set("pg_stat_statements.track", "all");
    await this.postgres.administer("select pg_stat_statements_reset()");
    const began = performance.now();
    await work();
    const query = "select coalesce(json_agg(s), '[]') from pg_stat_statements s where userid = 'rookery'::regrole";
    const rows = JSON.parse(await this.postgres.administer(query));
    const ms = performance.now() - began;
    await this.postgres.set("pg_stat_statements.track", "none");
    return { used: rows.reduce((sum, { toplevel, calls }) => sum + (toplevel ? calls : 0), 0), ms, rows };
  }

  /** Plays matches up to their prizes, and returns their median time. The players stay seated until `clear`. */
  async play(count, atOnce) {
    const times = [];
    const lane = async (_, first) => {
      for (let at = first; at < count; at += atOnce) times.push(await inTime(MATCH_MS, this.#playOne(this.#pairs[at % AT_ONCE])));
    };
    await Promise.all(Array.from({ length: atOnce }, lane));
    await sleep(SETTLE_MS);
    return median(times);
  }

  /** Ends the matches, which would otherwise end a minute later in another measurement. */
  async clear() {
    for (const id of this.#tables.splice(0)) await this.studio.nodes[0].ask("POST", `matches/${id}/end`, {});
    await sleep(SETTLE_MS);
  }

  async #playOne(games) {
    const began = performance.now();
    const paid = this.studio.webhook("round.won", ({ players }) => players.includes(games[0].player));
    const seats = [];
    for (const game of games) {
      const match = await (seats[0] ? game.join(seats[0].match.id) : game.quick("cards", null, { label: { table: randomUUID() } }));
      seats.push({ match, synced: await sync(match) });
    }
    this.#tables.push(seats[0].match.id);
    await agreement(seats);
    while (!seats.some((seat) => seated(seat).wins > 0)) {
      if (this.think) await sleep(this.think);
      await makeMove(seats);
    }
    await paid;
    return performance.now() - began;
  }
}
