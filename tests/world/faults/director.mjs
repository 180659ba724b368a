// Injects the faults of `scripts/chaos world`, one at a time in a seeded order. During each fault some races (matches of race.ts) end in
// every region, and others outlast it.

import { sleep, until, within } from "../../rig/waiting.mjs";
import { HOME } from "../rig/geography.mjs";

/**
 * When races are won during a region's partition, as fractions of its length: once before the other regions have given up on its nodes,
 * and once after.
 */
const WINS_AT = [0.1, 0.875];
const OPENING_MS = 20_000;
const RECOVERY_MS = 60_000;

export class Director {
  /** `places` has the load balancer of each region. */
  constructor({ studio, geography, patroni, races, places, record, form }) {
    Object.assign(this, { studio, geography, patroni, races, places, record, form });
  }

  async play(random) {
    const { patroni, form } = this;
    const acts = {
      cut: (own) => this.#cut(own),
      switchover: () => this.#amidWins("switchover", () => patroni.switchOver()),
      "primary killed": () => this.#amidWins("primary killed", () => patroni.killPrimary()),
      "node killed": (own) => this.#killNode(own),
    };
    const ofDatabase = ["switchover", "primary killed"];
    const due = [...ofDatabase];
    for (const name of random.shuffled(form.faults).map((name) => (ofDatabase.includes(name) ? due.shift() : name))) {
      const outlasting = await this.#openRaces(this.places);
      await sleep(random.between(...form.restMs));
      await acts[name](random.fork(name));
      await this.record.errand(() => this.#recovery());
      await Promise.all(outlasting.map((race) => race.win()));
    }
  }

  /** Opens a replicated race in each region. If a region cannot open one, the seed fails, but the remaining faults still run. */
  async #openRaces(places) {
    const open = async (place) => {
      const race = await within(OPENING_MS, () => this.races.open(place, "replicated"));
      if (!race) this.record.faults.push({ check: "region", text: `no race opens in ${place.region} between two faults` });
      return race ?? [];
    };
    return (await Promise.all(places.map(open))).flat();
  }

  async #cut(random) {
    const { geography, record, form } = this;
    const place = random.pick(this.places.filter(({ region }) => region !== HOME));
    const races = await this.#openRaces(WINS_AT.map(() => place));
    await record.during(`cut of ${place.region}`, async () => {
      geography.cutOff = place.region;
      for (const [at, race] of races.entries()) setTimeout(() => race.win(), WINS_AT[at] * form.cutMs);
      await sleep(form.cutMs);
      geography.cutOff = undefined;
    });
  }

  async #amidWins(name, fault) {
    for (const race of await this.#openRaces(this.places)) race.win();
    await this.record.during(name, fault);
  }

  /** Kills a random node, and restarts it once the others have taken over its matches. */
  async #killNode(random) {
    const { studio, patroni, geography, form } = this;
    const victim = random.pick(studio.nodes);
    const held = `matches where status = 'running' and owner = '${victim.name}'`;
    await this.#amidWins(`${victim.name} killed in ${victim.region}`, async () => {
      await victim.kill();
      await until("its matches are taken over", async () => (await patroni.primary.count(held)) === 0, RECOVERY_MS);
    });
    const start = () => studio.start([victim]);
    await (form.startsFolded ? geography.folded(start) : start());
  }

  /** Waits until the nodes have found each other and the database again. An earlier next fault would amount to two faults at once. */
  async #recovery() {
    const { studio } = this;
    await until("all nodes see each other again", () => studio.isSettled(), RECOVERY_MS);
    await Promise.all(studio.nodes.map((node) => until(`${node.name} reads again`, () => node.ask("GET", "players?limit=1"), RECOVERY_MS)));
  }
}
