// Simulates a browser tab: a page, its network, and a user who presses Play again after a temporary error.

import { sleep } from "../../rig/waiting.mjs";
import { Line } from "./line.mjs";
import { Page } from "./page.mjs";

const AGAIN_MS = 500;
/** The message types that a player's event log omits. `TOLD` lists the fields that it shows of the other messages. */
const UNTOLD = /^session\.p[io]ng|^match\.(send|applied|ack)$/;
const TOLD = [
  "id",
  "node",
  "match",
  "seat",
  "ticket",
  "code",
  "message",
  "why",
  "reason",
  "matches",
  "gone",
  "joined",
  "left",
  "seats",
  "lapsed",
  "reserved",
  "tickets",
];

export class Tab {
  isOpen = true;
  isBusy = false;
  /** @type {{ code: string, retry: boolean }[]} */
  errors = [];
  #presses = 0;
  #aborter = new AbortController();

  /**
   * @param {import("./life.mjs").Life} life
   * @param {"player" | "partner"} who
   * @param {() => { url: string }} choose The load balancer's choice.
   */
  constructor(life, who, choose) {
    Object.assign(this, { life, who, name: `${who} ${life.tabs.filter((tab) => tab.who === who).length + 1}` });
    this.line = new Line(life.wave.balancer, choose);
    this.page = new Page(life.wave.client, this.line, life.plan);
    this.page.game.on("error", ({ code, message }) => this.note(`is warned of ${code}: ${message}`));
    for (const way of ["sent", "heard"])
      this.line.on(way, (message) => UNTOLD.test(message.type) || this.note(`${way} ${message.type} ${JSON.stringify(message, TOLD)}`));
  }

  /** A unique name for the user's latest press of Play. */
  get press() {
    return `${this.name}.${this.#presses}`;
  }

  get isPlaying() {
    return this.isOpen && this.page.match?.isOver === false;
  }

  /** @param {string} text */
  note(text) {
    this.life.note(`${this.name} ${text}`);
  }

  /**
   * Signs in and plays: in the match `id`, in the current one if the page `asks` for it, or else in a new one if the person `wantsNew`.
   * @param {{ id?: string, asks?: boolean, wantsNew?: boolean, pauseMs?: number }} how
   */
  async enter({ id, asks = false, wantsNew = true, pauseMs = 0 } = {}) {
    this.#aborter = new AbortController();
    const { signal } = this.#aborter;
    this.isBusy = true;
    while (this.isOpen && !signal.aborted) {
      try {
        this.#presses++;
        await this.page.game.guest(undefined, { device: `${this.life.device}-${this.who}`, signal });
        await sleep(pauseMs);
        const match = asks ? await this.page.current() : id;
        if (match || wantsNew) await this.page.play(this.press, match, signal);
        break;
      } catch (error) {
        if (!this.isOpen || signal.aborted) break;
        this.note(`shows the error ${error.code}: ${error.message}`);
        this.errors.push({ code: error.code ?? String(error), retry: !!error.retry });
        if (!error.retry) break;
        await sleep(AGAIN_MS);
      }
    }
    this.isBusy = false;
  }

  abort() {
    this.#aborter.abort();
  }

  /** Closes the page without telling the server. The connection is cut first, so `close` only stops the client's timers. */
  vanish() {
    this.isOpen = false;
    this.line.cut();
    this.page.game.close();
  }
}
