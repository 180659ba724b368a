// What is done to the world: one fault at a time, in a seeded order. Races in every region end during each, and others outlast it.

import { sleep, until, within } from "../../rig/waiting.mjs";
import { HOME } from "../rig/geography.mjs";

/** The wins during a cut, as shares of it: before the other regions have given up on its nodes, and after. */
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

  /** A region that opens none fails the seed, and the faults go on. */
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

  /** The node starts again when the others have taken its matches over. */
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

  /** A fault before the nodes have found each other and the database again would be the second at once. */
  async #recovery() {
    const { studio } = this;
    await until("all nodes see each other again", () => studio.isSettled(), RECOVERY_MS);
    await Promise.all(studio.nodes.map((node) => until(`${node.name} reads again`, () => node.ask("GET", "players?limit=1"), RECOVERY_MS)));
  }
}
