// Runs a wave: simulated players (lives) who play at the same time and share one cluster fault.

import { sleep, within } from "../../rig/waiting.mjs";
import { Life } from "./life.mjs";

/**
 * The groups of stages at which players gather before the cluster fault, each with its longest wait. The server limits how long `start`
 * and the gate may take, so they come last.
 */
const GATHERINGS = [
  [["sign-in", "queue", "play", "end"], 30_000],
  [["start", "gate"], 10_000],
];
/** The delay between the starts of two simulated players. */
const STAGGER_MS = 20;
/** How long to wait after triggering the cluster fault. By then a drain or an upgrade is under way. */
const ONSET_MS = 300;

export class Wave {
  /** How many matches were upgraded. */
  upgraded = 0;
  #arrived = 0;
  #lived = [];
  hasStruck = false;

  /**
   * @param {{ fault: string, plans: import("./plan.mjs").Plan[] }} planned
   * @param {{ studio: import("../rig/studio.mjs").Studio, client: object, balancer: string, random: import("./plan.mjs").Random }} rig
   */
  constructor({ fault, plans }, { studio, client, balancer, random }) {
    Object.assign(this, { fault, studio, client, balancer, victim: random.pick(studio.nodes) });
    this.lives = plans.map((plan) => new Life(plan, this, random.fork(plan.number)));
  }

  async play() {
    const gathered = this.#gather();
    this.struck = gathered.then(() => sleep(ONSET_MS));
    this.#begin(({ node }) => !node);
    await gathered;
    await this.#strike();
    return Promise.all(this.#lived);
  }

  /** Holds a simulated player at their stage until the cluster fault has begun. Returns false if the player arrived too late for it. */
  async arrive() {
    if (this.hasStruck) return false;
    this.#arrived++;
    await this.struck;
    return true;
  }

  /** Starts the simulated players whose plan satisfies `fits`, and returns their number. */
  #begin(/** @type {(plan: import("./plan.mjs").Plan) => boolean} */ fits) {
    const lives = this.lives.filter(({ plan }) => fits(plan));
    this.#lived.push(...lives.map((life, at) => sleep(at * STAGGER_MS).then(() => life.live())));
    return lives.length;
  }

  async #gather() {
    let held = 0;
    for (const [stages, ms] of GATHERINGS) {
      held += this.#begin(({ node }) => stages.includes(node?.stage));
      await within(ms, () => this.#arrived === held);
    }
    // The two editions take turns.
    if (this.fault === "upgrade") await this.victim.ask("PUT", "modules", this.studio.games.modules.reverse().at(-1));
  }

  async #strike() {
    const { fault, victim, studio } = this;
    this.hasStruck = true;
    for (const life of this.lives) life.note(`FAULT: ${fault} on ${victim.name}`);
    if (fault === "upgrade") return this.#upgrade();
    await (fault === "kill" ? victim.kill() : victim.drain());
    for (const life of this.lives) life.note(`${victim.name} has ended`);
    await studio.start([victim]);
  }

  async #upgrade() {
    const upgrade = async (/** @type {Life} */ life, /** @type {string} */ id) => {
      const { message, version } = await this.victim.ask("POST", `matches/${id}/upgrade`, {}).catch((error) => error);
      life.note(message ?? `${id} is upgraded to ${version}`);
      if (!message) this.upgraded++;
    };
    await Promise.all(this.lives.flatMap((life) => [...life.matches].map((id) => upgrade(life, id))));
  }
}
