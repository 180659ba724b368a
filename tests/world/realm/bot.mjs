// Simulates players of the template `zone`, with their browser pages. They walk, gather, trade and shop. Now and then they reload, lose
// the network, log out, or open a second device. The checks never rely on a bot's own view.

import { sleep } from "../../rig/waiting.mjs";
import { Line } from "../lives/line.mjs";
import { NAME, RULES } from "./game.mjs";

/** @import { Random } from "../../launch/random.mjs" */
/**
 * What all bots of a run share.
 * @typedef {object} Crowd
 * @property {{ Rookery: any, sync: Function }} client
 * @property {string} balancer
 * @property {() => { url: string }} choose The load balancer's choice.
 * @property {"lively" | "still" | "gone"} mood In the mood `still`, bots keep a page open and enter the world, but do not play.
 * @property {string[]} errors The codes that players were shown.
 */
/** @import { State, Walker } from "../../../wasm-sdk/typescript/templates/zone/shared/state.ts" */

const TURN_MS = /** @type {const} */ ([200, 600]);
const MISHAP_MS = /** @type {const} */ ([2000, 14_000]);
/** The range of durations for which a bot is offline. Some are shorter than the grace period of 1.5 s, and some longer. */
const OFFLINE_MS = /** @type {const} */ ([100, 2500]);
const AGAIN_MS = 400;
const KINDS = Object.keys(RULES.PRICES);

export class Bot {
  /** @type {Set<Page>} */
  #pages = new Set();

  /** @type {(name: string, crowd: Crowd, random: Random) => Bot} */
  static start(name, crowd, random) {
    const bot = new Bot(name, crowd, random);
    bot.#live();
    return bot;
  }

  /**
   * @param {string} name
   * @param {Crowd} crowd
   * @param {Random} random
   */
  constructor(name, crowd, random) {
    this.name = name;
    this.crowd = crowd;
    this.random = random;
    this.device = `the device of the player ${name}`;
    this.page = this.#open();
  }

  /** The id of the zone in which the bot's newest page has a seat. */
  get match() {
    return this.page.match?.isOver === false ? this.page.match.id : undefined;
  }

  close() {
    for (const page of this.#pages) this.#close(page);
  }

  async #live() {
    const { random, crowd } = this;
    const mishaps = [() => this.#reload(), () => this.#loseNetwork(), () => this.#logOut(), () => this.#addDevice()];
    for (;;) {
      await sleep(random.between(...MISHAP_MS));
      if (crowd.mood !== "lively") return;
      await random.pick(mishaps)();
    }
  }

  async #reload() {
    this.#close(this.page);
    if (this.random.chance(0.3)) await sleep(this.random.between(...OFFLINE_MS));
    if (this.crowd.mood !== "gone") this.page = this.#open();
  }

  /** Cuts the bot's network for a random time. Its hero keeps walking meanwhile, perhaps into another zone. */
  async #loseNetwork() {
    const { line } = this.page;
    line.cut();
    await sleep(this.random.between(...OFFLINE_MS));
    line.isUp = true;
  }

  /** Leaves the zone. The page enters again as soon as `leave` is answered. */
  async #logOut() {
    this.page.match?.leave().catch(() => {});
  }

  /** Opens a second page for the same player. Both play for a while, and take the seat from each other. */
  async #addDevice() {
    const first = this.page;
    this.page = this.#open();
    await sleep(1500);
    this.#close(first);
  }

  #open() {
    const page = new Page(this, this.random.fork(this.random.below(2 ** 30)));
    this.#pages.add(page);
    page.run();
    return page;
  }

  #close(/** @type {Page} */ page) {
    this.#pages.delete(page);
    page.close();
  }
}

class Page {
  /** @type {any} */
  match;
  #isOpen = true;
  #goal = "east";

  /**
   * @param {Bot} bot
   * @param {Random} random
   */
  constructor(bot, random) {
    this.bot = bot;
    this.random = random;
    const { client, balancer, choose, errors } = bot.crowd;
    this.line = new Line(balancer, choose);
    const { url, WebSocket, fetch } = this.line;
    this.game = new client.Rookery(url, { WebSocket, fetch, learnNodes: false });
    this.game.on("error", (/** @type {{ code: string }} */ { code }) => errors.push(code));
  }

  /** Enters, plays until the seat is gone, and enters again. */
  async run() {
    const { crowd, name, device } = this.bot;
    let isSignedIn = false;
    while (this.#isOpen) {
      try {
        if (!isSignedIn) await this.game.guest(name, { device });
        isSignedIn = true;
        this.match = await this.#enter();
        await this.#play(await crowd.client.sync(this.match));
      } catch (/** @type {any} */ error) {
        if (this.#isOpen) crowd.errors.push(error.code ?? String(error));
        await sleep(AGAIN_MS);
      }
    }
  }

  /** Closes the page without telling the server. */
  close() {
    this.#isOpen = false;
    this.line.cut();
    this.game.close();
  }

  /** Enters the world. Some attempts try to cheat, by asking for a zone of their own choice with a forged inventory. */
  #enter() {
    if (this.bot.crowd.mood !== "lively" || this.random.chance(0.7)) return this.game.enter(NAME);
    const zone = this.random.pick(["town", "meadow"]);
    const forged = { zone, x: 5, y: RULES.ROAD, bag: [{ kind: "crown", id: "forged" }] };
    return this.random.chance(0.5) ? this.game.enter(NAME, forged, { zone }) : this.game.join(`${NAME}/${zone}`, forged);
  }

  async #play(/** @type {{ state: State }} */ synced) {
    const { match, random } = this;
    const left = new Promise((resolve) => match.on("left", resolve));
    // The seat and the heading that it was last given.
    let told = "";
    while (this.#isOpen && !match.isOver) {
      const own = synced.state.walkers?.get(match.seat);
      if (own) {
        const isStill = this.bot.crowd.mood === "still";
        const { heading, isTap } = isStill ? { heading: undefined, isTap: false } : this.#steer(synced.state, own);
        // A closed door stops the hero, so the heading is repeated there.
        const isAtDoor = heading && (own.x === 0 || own.x === RULES.WIDTH - 1);
        const telling = `${match.id} ${match.seat} ${isTap || heading}`;
        if (telling !== told || isTap || isAtDoor) this.#send({ type: "walk", heading });
        if (isTap) this.#send({ type: "walk" });
        told = telling;
        if (!isStill) this.#deal(synced.state, own);
      }
      await Promise.race([sleep(random.between(...TURN_MS)), left]);
    }
  }

  /** @type {(state: State, own: Walker) => { heading?: string, isTap: boolean }} */
  #steer({ zone, ground }, own) {
    const { random } = this;
    const hasSword = own.bag.some(({ kind }) => kind === "sword");
    if (random.chance(0.15)) this.#goal = random.pick(["east", "west", "gather"]);
    if (this.#goal === "gather" && ground.length > 0) return { heading: RULES.towards(own, ground), isTap: true };
    if (own.y !== RULES.ROAD) {
      const heading = random.chance(0.25) ? random.pick(["east", "west"]) : RULES.towards(own, [{ x: own.x, y: RULES.ROAD }]);
      return { heading, isTap: true };
    }
    if (zone === "town") this.#goal = "east";
    else if (zone !== "meadow" || (!hasSword && own.x > RULES.WIDTH / 2)) this.#goal = "west";
    return { heading: this.#goal === "west" ? "west" : "east", isTap: false };
  }

  /** @type {(state: State, own: Walker) => void} */
  #deal({ zone, walkers }, own) {
    const { random } = this;
    const kinds = own.bag.map(({ kind }) => kind);
    const kind = random.pick(kinds);
    const offer = [...walkers.values()].find((other) => other !== own && other.offer && kinds.includes(other.offer.take))?.offer;
    if (zone === "town" && !kinds.includes("sword") && random.chance(0.4)) this.#send({ type: "buy" });
    else if (!kind) return;
    else if (zone === "town" && random.chance(0.2)) this.#send({ type: "sell", kind });
    else if (random.chance(0.05)) this.#send({ type: "drop", kind });
    else if (offer && random.chance(0.5)) this.#send({ type: "trade", give: offer.take, take: offer.give });
    else if (random.chance(0.2)) this.#send({ type: "trade", give: kind, take: random.pick(KINDS) });
  }

  /** Sends an input, and ignores a failure. It fails if the seat is already gone, which the player learns anyway. */
  #send(/** @type {object} */ input) {
    this.match.send(input).catch(() => {});
  }
}
