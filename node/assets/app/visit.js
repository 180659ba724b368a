// Manages one visit to a demo page: this tab's player, their seat in the page's match, and the messages shown while they have none.
// Resuming the session after a lost connection or node is the client's job (client.js, built from clients/typescript).

import { measured, stand } from "./stand.js";
import { Rookery } from "/client.js";

const RETRY_MS = 1500;
const PING_EVERY_MS = 2000;
// Another connection is usually there sooner, and then there is nothing to explain.
const NOTICE_MS = 1500;
const TITLE = document.title;
// Birds. There is no wren among them: in the village one walks about already (examples/village/src/map.rs).
const NAMES = [
  "Bunting", "Chough", "Crake", "Dipper", "Dunlin", "Dunnock", "Fieldfare", "Finch", "Goldcrest", "Heron", "Jackdaw", "Kestrel",
  "Kite", "Lapwing", "Linnet", "Magpie", "Merlin", "Nuthatch", "Osprey", "Ouzel", "Petrel", "Pipit", "Plover", "Redstart",
  "Sandpiper", "Serin", "Shrike", "Siskin", "Skylark", "Snipe", "Starling", "Swift", "Tern", "Wagtail", "Whinchat",
];

export const pause = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

export class Visit {
  game = new Rookery(location.origin);
  /** The match that the player sits in, or null. */
  match = null;
  /** The node whose connection was lost last. */
  left = "";
  #hooks;
  #isSeeking = false;
  // Whether the node has answered what it was asked last.
  #isAnswered = true;
  #notice = null;

  /**
   * Takes the page's hooks. `join(game)` requests a seat, `onSeat(match)` is called for each new seat, and `onRefused(error)` explains why
   * there is none yet. `onOnline()` is called for each new connection, and `playing()` shows that the player is playing, again after each
   * one.
   */
  constructor(hooks) {
    this.#hooks = hooks;
    // Each start of the demo has a new database, which knows none of the stored guests.
    this.game.on("error", (error) => error.code !== "account_replaced" && console.warn(error));
    this.game.on("link", (state, why) => this.#linked(state, why));
    setInterval(() => this.#measure(), PING_EVERY_MS);
  }

  /** Signs the player in as this tab's previous player, or as a new guest. The connection's events drive everything else. */
  async arrive() {
    stand("connecting", `Connecting to ${location.host}…`);
    for (;;) {
      try {
        await this.game.guest(NAMES[Math.floor(Math.random() * NAMES.length)]);
        return;
      } catch (error) {
        stand("connecting", `Not signed in yet: ${error.message}. Trying again…`);
        await pause(error.retryMs ?? RETRY_MS);
      }
    }
  }

  /** Asks for a seat until there is one. */
  async seek() {
    if (this.#isSeeking) return;
    this.#isSeeking = true;
    stand("joining", `On ${this.game.node}, looking for a seat…`);
    while (!this.match && this.game.link !== "offline") {
      try {
        this.#seated(await this.#hooks.join(this.game));
      } catch (error) {
        if (this.game.link === "online") this.#hooks.onRefused(error);
        await pause(error.retryMs ?? RETRY_MS);
      }
    }
    this.#isSeeking = false;
  }

  /** Shows the notice that another window of this player has taken the seat or the whole session. `back` takes it back. */
  elsewhere(back = () => this.seek()) {
    stand("replaced", "Playing somewhere else now.", {
      title: "This player moved to another tab",
      text: "The same player opened the page elsewhere, and one seat has one player.",
      action: { label: "Play here instead", run: back },
    });
  }

  /** Explains why the match has stalled. `why` is the server's reason, if it gave one, and `owner` the node that runs the match. */
  silence(why, owner) {
    if (why === "parked") return "the server restarts";
    const who = this.#isAnswered ? (owner ?? "its node") : this.game.node;
    return `${{ store: "the database", backup: "its backup" }[why] ?? who} does not answer`;
  }

  #seated(match) {
    this.match = match;
    match.on("over", () => {
      this.match = null;
    });
    this.#hooks.onSeat(match);
    this.#hooks.playing();
  }

  #linked(state, why) {
    clearTimeout(this.#notice);
    if (state === "online") this.#online();
    else if (state === "retrying") this.#lost();
    else if (why.code === "forbidden") this.elsewhere(() => this.game.connect());
    else {
      stand("refused", `The node answers “${why.message}”.`, {
        title: "Signed out",
        text: "The node does not know this player any more.",
        action: { label: "Try again", run: () => this.game.connect() },
      });
    }
  }

  #online() {
    const { node, player } = this.game;
    document.title = `${node} · ${TITLE}`;
    Object.assign(document.body.dataset, { node, player });
    this.#hooks.onOnline();
    if (this.match) this.#hooks.playing();
    else this.seek();
    this.#measure();
  }

  #lost() {
    const { node } = this.game;
    this.left = node;
    const status = node ? `The connection to ${node} is lost, looking for another way in…` : `Connecting to ${location.host}…`;
    const state = node ? "reconnecting" : "connecting";
    stand(state, status);
    this.#notice = setTimeout(() => {
      stand(state, status, {
        title: navigator.onLine ? "Nobody answers" : "You are offline",
        text: "The page goes on by itself as soon as it reaches a node, whichever it is. Your seat is kept for a while.",
      });
    }, NOTICE_MS);
  }

  #measure() {
    if (this.game.link !== "online") return;
    const sentAt = performance.now();
    this.#isAnswered = false;
    const answered = () => {
      this.#isAnswered = true;
      measured("latency-node", performance.now() - sentAt);
    };
    this.game.ping(AbortSignal.timeout(PING_EVERY_MS)).then(answered, () => {});
  }
}
