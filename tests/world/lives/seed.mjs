// Runs one seed's waves of players on a cluster of its own, and then reads the results from the database.

import { Random } from "../../launch/random.mjs";
import { within } from "../../rig/waiting.mjs";
import { lull } from "../rig/lull.mjs";
import { Postgres, storeUrl } from "../rig/postgres.mjs";
import { say } from "../rig/site.mjs";
import { Studio } from "../rig/studio.mjs";
import { serve } from "./endpoint.mjs";
import { planWaves } from "./plan.mjs";
import { Wave } from "./wave.mjs";

const CLOSING_MS = 30_000;

/** @type {(seed: number, site: import("../rig/site.mjs").Site, given: object) => Promise<import("./judge.mjs").Run>} */
export async function playSeed(seed, site, { client, games, options }) {
  /** @type {Wave | undefined} */
  let wave;
  const endpoint = await serve(site, (call) => wave?.lives.find(({ plan }) => plan.number === call.life)?.asked(call));
  const database = await new Postgres(site, "postgres").startEmpty();
  const studio = await Studio.create(site, { games, binary: options.binary, url: storeUrl(database) });
  delete studio.settings["endpoints.studio.events"];
  studio.settings["endpoints.test.url"] = endpoint;
  if (options.short) studio.settings["cluster.timing"] = "short";
  await studio.open();

  const rig = { studio, client, balancer: site.host(), random: new Random(seed) };
  const run = { lives: [], upgraded: 0 };
  let isOver = false;
  const lulling = options.sleep && lull(studio, rig.random.fork("sleep"), () => isOver);
  for (const planned of planWaves(rig.random.fork("plan"), options.lives, options["at-once"])) {
    say(`seed ${seed}: lives ${planned.plans[0].number} to ${planned.plans.at(-1).number} (${planned.fault})`);
    wave = new Wave(planned, rig);
    run.lives.push(...(await wave.play()));
    run.upgraded += wave.upgraded;
  }
  isOver = true;
  if (lulling) say(`seed ${seed}: ${await lulling} ordered sleeps`);
  return { ...run, ...(await readBooks(studio, database)), crashes: studio.nodes.flatMap(({ crashes }) => crashes) };
}

/**
 * Reads the run's results from the database. It first ends the abandoned matches, since only a match's result shows who had a seat in it.
 */
async function readBooks(/** @type {Studio} */ studio, /** @type {Postgres} */ database) {
  await within(CLOSING_MS, async () => {
    const { live } = await database.snapshot({ live: "select id from matches where status = 'running'" });
    await Promise.allSettled(live.map(({ id }) => studio.nodes[0].ask("POST", `matches/${id}/end`, {})));
    return live.length === 0;
  });
  return database.snapshot({
    matches: "select id, status, owner, convert_from(nullif(outcome, ''), 'utf8')::json as result from matches",
    fees: "select owner as player, reason, replace(source, 'match:', '') as match from ledger",
  });
}
