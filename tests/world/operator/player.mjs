// Simulates a player who keeps one page open, in the world or in an ordinary match. The player sends inputs, buys gems, and records the
// responses.

import { randomUUID } from "node:crypto";
import { inTime, sleep } from "../../rig/waiting.mjs";
import { Line } from "../lives/line.mjs";
import { NAME, ZONES } from "./game.mjs";

/** @import { Random } from "../../launch/random.mjs" */
/**
 * What all players of a run share.
 * @typedef {object} Crowd
 * @property {{ Rookery: any }} client
 * @property {string} balancer
 * @property {() => { url: string }} choose The load balancer's choice.
 * @property {Pick<import("./record.mjs").Run, "answers" | "purchases" | "endings">} heard
 */

const TURN_MS = /** @type {const} */ ([400, 800]);
const BUY_MS = /** @type {const} */ ([1500, 4000]);
const AGAIN_MS = 500;
/** How long the player waits for an input's answer before sending another input. A reset or a transfer may have dropped the first. */
const ANSWER_MS = 2000;
const DOOR_SHARE = 0.05;

export class Player {
  /** When the most recent answered input was sent. */
  playedAt = 0;
  #isOpen = true;
  #isSignedIn = false;

  /**
   * @param {string} name
   * @param {"world" | "match"} place
   * @param {Crowd} crowd
   * @param {Random} random
   */
  constructor(name, place, crowd, random) {
    Object.assign(this, { name, place, crowd, random });
    this.line = new Line(crowd.balancer, crowd.choose);
    const { url, WebSocket, fetch } = this.line;
    this.game = new crowd.client.Rookery(url, { WebSocket, fetch, learnNodes: false });
    this.game.on("error", () => {});
    this.#live();
    this.#shop(random.fork("shop"));
  }

  /** The id of the account with which the page plays. */
  get id() {
    return this.game.player;
  }

  close() {
    this.#isOpen = false;
    this.line.cut();
    this.game.close();
  }

  /** The player's main loop, which runs until the page is closed. It signs in again only when the server has refused the session. */
  async #live() {
    const { game, name, random } = this;
    while (this.#isOpen) {
      try {
        if (!this.#isSignedIn || game.link === "offline") await game.guest(name, { device: `the device of the player ${name}` });
        this.#isSignedIn = true;
        const isInWorld = this.place === "world";
        await this.#play(await (isInWorld ? game.join(random.pick(ZONES)) : game.quick(NAME, null, { label: { host: name } })));
      } catch (/** @type {any} */ error) {
        this.lastError = error.code ?? String(error);
      }
      await sleep(AGAIN_MS);
    }
  }

  async #play(/** @type {any} */ match) {
    const { random, crowd } = this;
    let wake = () => {};
    match.on("data", (/** @type {{ sentAt: number, build: string }} */ { sentAt, build }) => {
      crowd.heard.answers.push({ match: match.id, sentAt, at: Date.now(), build });
      this.playedAt = sentAt;
      wake();
    });
    match.on("over", (/** @type {string} */ why) => {
      crowd.heard.endings.push({ match: match.id, why, at: Date.now() });
      wake();
    });
    while (this.#isOpen && !match.isOver && this.game.link !== "offline") {
      const answered = new Promise((resolve) => {
        wake = resolve;
      });
      const door = this.place === "world" && random.chance(DOOR_SHARE) ? random.pick(ZONES) : undefined;
      // A send fails when the match is over, which `over` says.
      match.send({ sentAt: Date.now(), door }).catch(() => {});
      await inTime(ANSWER_MS, answered).catch(() => {});
      await sleep(random.between(...TURN_MS));
    }
  }

  async #shop(/** @type {Random} */ random) {
    for (; this.#isOpen; await sleep(random.between(...BUY_MS))) {
      if (!this.#isSignedIn) continue;
      const [receipt, sentAt] = [randomUUID(), Date.now()];
      const note = () => this.crowd.heard.purchases.push({ receipt, player: this.id, sentAt, at: Date.now() });
      await this.game.call(NAME, "buy", receipt, { key: receipt }).then(note, () => {});
    }
  }
}
