// The demo's duel card. It puts the player into the queue `duel` and, once an opponent queues too, plays the match that the cluster
// creates for both. The rules are in examples/duel.

import { make } from "./elements.js";

const QUEUE = "duel";
const MOVES = { strike: "Strike", guard: "Guard", heal: "Heal" };

export class Duel {
  #button;
  #status;
  #fighters;
  #moves;
  #game;
  // Gives the place in the queue up; null for who waits in none.
  #place = null;
  #match = null;
  // What the match says of the duellists, by seat.
  #known = new Map();

  /** Builds the duel's controls inside the element `card`. `game` is the Rookery client. */
  constructor(card, game) {
    this.#game = game;
    // The page was loaded again while the player waited.
    game.on("matched", ({ match, players }) => this.#enter(match, players));
    this.#button = make("button", { type: "button", id: "duel-queue", className: "primary", textContent: "Queue for a duel" });
    this.#button.onclick = () => (this.#place ? this.#place.abort() : this.#queue());
    this.#status = make("p", { id: "duel-status", className: "note", textContent: "Two players of any two nodes are matched." });
    this.#status.setAttribute("role", "status");
    this.#fighters = make("ul", { id: "duel-fighters", className: "people", hidden: true });
    this.#moves = make("div", { id: "duel-moves", className: "moves", hidden: true });
    for (const [move, label] of Object.entries(MOVES)) {
      const button = make("button", { type: "button", textContent: label });
      button.dataset.move = move;
      button.onclick = () => this.#choose(move);
      this.#moves.append(button);
    }
    card.append(make("div", { className: "card-head" }, make("h2", { textContent: "Duel" })), this.#fighters, this.#moves, this.#button, this.#status);
    this.#show("idle");
  }

  async #queue() {
    const place = new AbortController();
    this.#place = place;
    this.#show("waiting", "Waiting for somebody else…");
    try {
      this.#seated(await this.#game.queue(QUEUE, {}, { signal: place.signal }));
    } catch (error) {
      this.#place = null;
      if (place.signal.aborted) this.#show("idle", "You left the queue.");
      else if (error.code === "queue.expired") this.#show("idle", "Nobody else wanted a duel. Try again?");
      else this.#show("idle", `The queue says: ${error.message}`);
    }
  }

  async #enter(match, players) {
    this.#show("waiting", `Matched: ${players.map((one) => one.name).join(" against ")}…`);
    try {
      this.#seated(await this.#game.join(match));
    } catch (error) {
      this.#show("idle", `The duel did not begin: ${error.message}`);
    }
  }

  #seated(match) {
    this.#match = match;
    this.#place = null;
    this.#known.clear();
    match.on("data", (data) => this.#data(data));
    match.on("over", (why, result) => this.#over(why === "ended" ? this.#verdict(result) : "The duel was lost with its node."));
    this.#show("playing", "Waiting for the other to come…");
  }

  #data(data) {
    for (const one of data.duellists ?? []) this.#known.set(one.seat, { ...this.#known.get(one.seat), ...one });
    if (data.event === "begin" || (data.event === "view" && data.round > 0)) this.#show("playing", "Choose!");
    if (data.event === "chosen") this.#show("playing", data.seat === this.#match.seat ? "Chosen. And the other?" : "The other has chosen.");
    if (data.event === "round") this.#show("playing", `${data.duellists.map((one) => `${this.#name(one.seat)}: ${MOVES[one.move] ?? one.move}`).join(", ")}. Choose!`);
    if (data.event === "error") this.#show("playing", `Not now: ${data.code.replaceAll("_", " ")}.`);
  }

  #choose(move) {
    this.#match?.send({ move }).catch(() => {});
  }

  #verdict({ winner, why }) {
    if (winner === null || winner === undefined) return "A draw.";
    return `${winner === this.#match.seat ? "You have won" : `${this.#name(winner)} has won`} (${why}).`;
  }

  #name(seat) {
    return seat === this.#match.seat ? "you" : this.#known.get(seat)?.name ?? "the other";
  }

  #over(words) {
    this.#match = null;
    this.#known.clear();
    this.#show("idle", words);
  }

  #show(state, words) {
    document.body.dataset.duel = state;
    if (words) this.#status.textContent = words;
    this.#button.hidden = state === "playing";
    this.#button.textContent = this.#place ? "Leave the queue" : "Queue for a duel";
    const fighters = [...this.#known.values()];
    this.#fighters.hidden = this.#moves.hidden = !fighters.length;
    this.#fighters.replaceChildren(...fighters.map((one) => make("li", { textContent: `${this.#name(one.seat)}: ${"♥".repeat(Math.max(0, one.health))} ${one.health}` })));
  }
}
