// Runs one seed of `scripts/chaos world` on its own servers. The seed fixes the fault schedule and the players' choices, but not the
// timing.

import { Bots } from "../../launch/bots.mjs";
import { Random } from "../../launch/random.mjs";
import { Record } from "../../launch/record.mjs";
import { split } from "../../rig/addresses.mjs";
import { inTime } from "../../rig/waiting.mjs";
import { closeBooks } from "../rig/closing.mjs";
import { Geography, HOME } from "../rig/geography.mjs";
import { Races } from "../rig/races.mjs";
import { say } from "../rig/site.mjs";
import { Studio } from "../rig/studio.mjs";
import { Director } from "./director.mjs";
import { Patroni } from "./patroni.mjs";

const REGIONS = [HOME, HOME, "us", "us", "ap"];
const DISTANCES = { [`${HOME}-us`]: 90, [`${HOME}-ap`]: 200, "us-ap": 150 };
/** How much longer than a region's partition lasts a race may go without answering. */
const PATIENCE_MS = 40_000;
const LAST_ROUNDS_MS = 120_000;

/** A load balancer that keeps players in their region, also while it is cut off, as long as one of its nodes runs. */
async function balancer(studio, region, random) {
  const choose = () => random.pick(studio.nodes.filter((node) => node.isListed && node.region === region)) ?? studio.any(random);
  const { url } = await studio.site.relay(() => split(choose().client));
  return { url, region };
}

export async function playSeed(seed, site, { games, options, form }) {
  const random = new Random(seed);
  const [patroni, geography] = [new Patroni(site, form.servers), new Geography(DISTANCES)];
  const studio = await Studio.create(site, { games, binary: options.binary, size: REGIONS.length });
  Object.assign(studio.settings, { "backend.gates": "cards", "jobs.retry_after": "1s" }, form.settings);
  const servers = patroni.members.map((member) => () => member);
  await geography.settle(studio, REGIONS, servers);
  await patroni.start();
  say("the database runs");
  await (form.startsFolded ? geography.folded(() => studio.open()) : studio.open());
  say("the nodes run");

  const record = new Record();
  const places = await Promise.all([...new Set(REGIONS)].map((region) => balancer(studio, region, random.fork(region))));
  const races = new Races({ studio, record, patienceMs: form.cutMs + PATIENCE_MS });
  const bots = new Bots({ cluster: studio, record, stored: [].values(), thinkMs: form.thinkMs });
  site.onClose(() => bots.abort());
  studio.receiver.isFlaky = true;
  await record.errand(async () => {
    bots.start(random, form);
    for (const place of places) races.keepRacing(place, "replicated", random.fork(`races in ${place.region}`), form.raceMs);
    await new Director({ studio, geography, patroni, races, places, record, form }).play(random.fork("faults"));
  });
  say("the faults are over");
  studio.receiver.isFlaky = false;
  bots.thinkMs = 0;
  await record.errand(() => inTime(LAST_ROUNDS_MS, Promise.all([bots.finish(), races.finish()])));
  return { ...(await closeBooks({ studio, races, record }, patroni.primary)), regions: places.map(({ region }) => region) };
}
