// Runs one seed on a cluster of its own: the bots enter, the faults are injected, the world recovers, and its items and gold are audited.

import { Random } from "../../launch/random.mjs";
import { sleep, until, within } from "../../rig/waiting.mjs";
import { say } from "../rig/site.mjs";
import { readBooks } from "./books.mjs";
import { Bot } from "./bot.mjs";
import { Director } from "./director.mjs";
import { NAME, RULES } from "./game.mjs";
import { ARRIVAL_MS, countThings, missingCases } from "./judge.mjs";
import { openCluster, openStore } from "./stage.mjs";
import { Watch } from "./watch.mjs";

/** @import { Books, Run } from "./judge.mjs" */
/** @import { Site } from "../rig/site.mjs" */

const SETTINGS = { "cluster.timing": "short", "cluster.profile": "lan", "drain.deadline": "5s" };
/** The extra gold that each bot gets on top of its starting gold, to keep the shop busy from the start. */
const GIFT = 2 * RULES.PRICES.sword;
const RECOVERY_MS = 60_000;
/** How many times the final state is read at most. The last inputs and writes may still be in flight at the first reading. */
const READINGS_MAX = 4;

/** @type {(seed: number, setup: string, site: Site, given: { client: any, game: import("./game.mjs").Game, options: any }) => Promise<Run>} */
export async function playSeed(seed, setup, site, { client, game, options }) {
  const tell = (/** @type {string} */ what) => say(`seed ${seed} on ${setup}: ${what}`);
  const random = new Random(`${seed}/${setup}`);
  const { store, size } = await openStore(site, setup);
  const cluster = await openCluster(site, { binary: options.binary, game, store, size, settings: SETTINGS });
  const [first] = cluster.nodes;
  const balancing = random.fork("balancer");
  const choose = () => cluster.any(balancing);
  const watch = new Watch(choose);
  /** @type {import("./bot.mjs").Crowd} */
  const crowd = { client, balancer: site.host(), choose, mood: "lively", errors: [] };
  const bots = Array.from({ length: options.bots }, (_, at) => Bot.start(`Bot ${at + 1}`, crowd, random.fork(at)));
  site.onClose(() => {
    crowd.mood = "gone";
    watch.stop();
    for (const bot of bots) bot.close();
  });
  watch.run();

  const heroes = () => store.rows("select owner from storage where collection = 'heroes'");
  await until("all bots have entered", async () => (await heroes()).length === bots.length, RECOVERY_MS);
  const ops = (await heroes()).map(({ owner }) => ({ op: "add", owner, name: "gold", amount: GIFT }));
  await first.ask("POST", `commits/${NAME}`, { key: "gift", ops });

  tell("the faults begin");
  const director = new Director(cluster, store, watch);
  // Without the key a failed `leave` leaves its hero behind, which would double items without any crash.
  if (options.sleep) director.undone.add("sleep");
  let readings = 0;
  const read = () => readBooks(first, store, ++readings);
  // A world that cannot be read gets no extra faults, and is judged below.
  const hasEnoughCases = () =>
    read().then(
      (books) => [...missingCases({ bots: bots.length, books, samples: watch.samples })].length === 0,
      (error) => {
        tell(`the books cannot be read: ${error.message}`);
        return true;
      },
    );
  await director.play(random, options.faults, hasEnoughCases);
  crowd.mood = "still";
  const sinceMs = performance.now();
  const hasRecovered = await within(RECOVERY_MS, async () => watch.isWhole && watch.atMs > sinceMs && (await cluster.isSettled()));
  tell(hasRecovered ? "all nodes and zones run" : "the world has not recovered");
  const between = await findStranded(bots, watch);
  tell(`${bots.length - between.length} bots are in a zone`);

  const gift = GIFT * bots.length;
  /** @type {Books} */
  let books;
  let count = 0;
  do {
    await sleep(1000);
    books = await read();
  } while (++count < READINGS_MAX && [...countThings(books, gift)].length > 0);

  const { story, undone, sleeps } = director;
  const crashes = cluster.nodes.flatMap(({ crashes }) => crashes);
  const seen = { samples: watch.samples, twoSeats: [...watch.twoSeats], hasRecovered: Boolean(hasRecovered), between, crashes };
  return { bots: bots.length, gift, books, story, sleeps, undone: [...undone], errors: crowd.errors, ...seen };
}

/** @type {(bots: Bot[], watch: Watch) => Promise<string[]>} Waits until each bot's page has shown a zone that has a seat for it. */
async function findStranded(bots, watch) {
  const sinceMs = performance.now();
  const stranded = new Set(bots);
  const seatsOf = (/** @type {Bot} */ { name }) => watch.seats.filter(({ player }) => player === name);
  await within(ARRIVAL_MS, () => {
    for (const bot of stranded) if (watch.atMs > sinceMs && seatsOf(bot).some(({ match }) => match === bot.match)) stranded.delete(bot);
    return stranded.size === 0;
  });
  const doubt = watch.isWhole ? "" : "; some zone has not answered the last sample";
  return [...stranded].map((bot) => {
    const seats = seatsOf(bot).map(({ zone, match }) => `${zone} (${match})`);
    return `${bot.name} (${bot.page.game.player}) has a seat in ${seats.join(" and ") || "no zone"}, and the page shows ${bot.match ?? "none"}${doubt}`;
  });
}
