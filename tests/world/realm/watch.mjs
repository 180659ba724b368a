// Samples the seats of all zones through the operators' routes, and finds players who have two.
//
// The zones of a sample are not read at one instant, so a traveller may be in two of them. But a seat's number is never reused, so two
// seats that both appear in two consecutive samples were held at the same time.

import { groupBy } from "../../launch/judge.mjs";
import { sleep } from "../../rig/waiting.mjs";

/** @typedef {{ match: string, name: string, status: string, owner: string, version?: string }} Zone */
/** @typedef {{ player: string, match: string, zone: string, seat: string }} Seat `player` is the bot's name. */

const EVERY_MS = 300;
const ASK_MS = 3000;

/** @type {(before: Seat[], now: Seat[]) => Seat[][]} Returns the seats of each player who has held several through both samples. */
export function heldTogether(before, now) {
  const keyOf = (/** @type {Seat} */ { player, match, seat }) => `${player} ${match} ${seat}`;
  const earlier = new Set(before.map(keyOf));
  const held = now.filter((seat) => earlier.has(keyOf(seat)));
  return [...groupBy(held, (/** @type {Seat} */ { player }) => player).values()].filter(({ length }) => length > 1);
}

export class Watch {
  /** @type {Zone[]} The live zones, as they were last listed. */
  zones = [];
  /** @type {Seat[]} */
  seats = [];
  /** Whether the last sample has the town, the meadow and every other live zone. */
  isWhole = false;
  /** When the last sample began. */
  atMs = 0;
  /** The number of samples in which at least two zones have answered. */
  samples = 0;
  /** @type {Set<string>} */
  twoSeats = new Set();
  #isOn = true;

  /** @param {() => import("../../rig/node.mjs").Node} choose */
  constructor(choose) {
    this.choose = choose;
  }

  async run() {
    for (; this.#isOn; await sleep(EVERY_MS)) await this.#sample();
  }

  stop() {
    this.#isOn = false;
  }

  async #sample() {
    const [node, atMs] = [this.choose(), performance.now()];
    const ask = (/** @type {string} */ path) => node.ask("GET", path, undefined, ASK_MS);
    const listed = await ask("matches").catch(() => undefined);
    this.zones = listed?.matches ?? this.zones;
    const read = async (/** @type {Zone} */ { match, name }) => {
      // A dungeon may have ended since it was listed.
      const missed = (/** @type {{ code: string }} */ { code }) => (code === "match.closed" && name.includes("/dungeon-") ? {} : undefined);
      const walkers = await ask(`matches/${match}/state`).then(({ state }) => state.walkers, missed);
      return walkers && Object.entries(walkers).map(([seat, walker]) => ({ player: walker.name, match, zone: name, seat }));
    };
    const answers = (await Promise.all(this.zones.map(read))).filter(Boolean);
    const seats = answers.flat();
    for (const held of heldTogether(this.seats, seats))
      this.twoSeats.add(`${held[0].player} has ${held.map(({ zone, match, seat }) => `seat ${seat} of ${zone} (${match})`).join(" and ")}`);
    const fixed = this.zones.filter(({ name }) => !name.includes("/dungeon-"));
    if (answers.length > 1) this.samples++;
    Object.assign(this, { seats, atMs, isWhole: Boolean(listed) && fixed.length === 2 && answers.length === this.zones.length });
  }
}
