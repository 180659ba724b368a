// Runs one seed of the launch test on its own copy of the database. The seed fixes the schedule and the players' actions, but not the
// nodes' timing.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { SHARED_CODE } from "../rig/node.mjs";
import { inTime, sleep, until, within } from "../rig/waiting.mjs";
import { audit } from "./audit.mjs";
import { Bots } from "./bots.mjs";
import { CardsCluster } from "./cluster.mjs";
import { Database } from "./database.mjs";
import { Director } from "./director.mjs";
import { judge } from "./judge.mjs";
import { Operator } from "./operator.mjs";
import { storedPlayers } from "./players.mjs";
import { Random } from "./random.mjs";
import { Receiver } from "./receiver.mjs";
import { Record } from "./record.mjs";

/** How long to wait for the last rounds to end, and again for their prizes and webhooks. */
const WIND_DOWN_MS = 120_000;
const LAG_EVERY_MS = 10;

export async function playSeed(seed, { template, game, options, dir: parent, logs }) {
  const random = new Random(seed);
  const dir = join(parent, `seed-${seed}`);
  const database = await Database.create(template);
  const [record, receiver] = [new Record(), new Receiver()];
  const webhooks = await receiver.listen();
  const compiled = options.isShort ? { engines: SHARED_CODE.engines } : {};
  const cluster = new CardsCluster({ dir, logs, config: game.config, database, webhooks, compiled });
  if (options.isShort) cluster.settings["jobs.retry_after"] = "1s";
  const stored = storedPlayers(options.players, random.fork("players"));
  const bots = new Bots({ cluster, record, stored, thinkMs: options.thinkMs });
  const operator = new Operator({ cluster, record, stored, bots });
  const director = new Director({ cluster, database, record, stored, game, options });
  const lag = monitorEventLoopDelay({ resolution: LAG_EVERY_MS });

  const play = async () => {
    await Promise.all(cluster.nodes.map((node) => node.start(options.released)));
    await cluster.settled();
    for (const node of cluster.nodes) await until("the module is compiled", () => node.ask("POST", "functions/cards/edition", {}));
    bots.start(random, options);
    await until("a round has ended", () => record.rounds() > 0);
    await sleep(options.warmUpMs);
    lag.enable();
    await record.during("quiet", () => sleep(options.quietSeconds * 1000));
    await record.during("launch", async () => {
      operator.start(random);
      await director.upgrade(random.fork("upgrade"));
      await director.badHour(random.fork("bad hour"));
    });
    receiver.isFlaky = false;
    await inTime(WIND_DOWN_MS, Promise.all([bots.finish(), operator.finish()]));
    const isPaid = async () => (await database.count("ledger where reason = 'won'")) >= record.rounds();
    const isIdle = async () => (await database.count("jobs")) + (await database.count("erased_players where done_at is null")) === 0;
    await within(WIND_DOWN_MS, async () => (await isPaid()) && isIdle());
  };

  try {
    await record.errand(play);
    lag.disable();
    director.dismissGreedy();
    bots.abort();
    await cluster.kill();
    await operator.finish();
    for (const text of cluster.nodes.flatMap(({ crashes }) => crashes)) record.faults.push({ check: "crash", text });
    const books = await audit(database, options.players);
    const faults = judge({ record, books, webhooks: receiver.bodies, isTimed: !options.isShort });
    const lagMs = Math.max(0, lag.percentile(99) / 1e6 - LAG_EVERY_MS);
    return { seed, record, books, faults, lagMs, greed: director.greed, webhooks: receiver.bodies };
  } finally {
    receiver.close();
    await database.drop();
    rmSync(dir, { recursive: true, force: true });
  }
}
