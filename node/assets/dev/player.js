// One player of the playground, with its own account, session and seat, and a card that shows every message it receives. It knows nothing
// of the other players; the page tells it which match to join.

import { Rookery } from "./client.js";
import { make } from "./elements.js";
import { show, write } from "./payload.js";

const LINES_MAX = 300;

export class Player {
  #game = null;
  #match = null;
  #socket = null;
  #card;
  #feed;
  #seat;
  #state;
  #input;

  /** Creates a player and its card. `role` is "player" or "spectator". `onGone` is called when the card is closed. */
  constructor(name, role, onGone) {
    this.name = name;
    this.role = role;
    this.#seat = make("p", { textContent: "no seat yet" });
    this.#feed = make("ol", { className: "feed", ariaLabel: `What ${name} is told` });
    this.#state = make("div", { className: "state" });
    this.#input = make("textarea", { rows: 2, spellcheck: false, ariaLabel: `What ${name} sends` });
    const form = make("form", {}, this.#input, make("div", { className: "row" },
      make("button", { className: "primary", textContent: "Send" }),
      make("button", { type: "button", textContent: "Leave", onclick: () => this.leave() }),
      make("button", { type: "button", textContent: "Drop the socket", onclick: () => this.#socket?.close() }),
    ));
    form.onsubmit = (event) => {
      event.preventDefault();
      this.send(this.#input.value);
    };
    this.#input.onkeydown = (event) => {
      if (event.key === "Enter" && !event.shiftKey) {
        event.preventDefault();
        form.requestSubmit();
      }
    };
    this.#card = make("section", { className: "card seat", ariaLabel: name }, make("div", { className: "card-head" }, make("h2", { textContent: name }), this.#seat), form, this.#state, this.#feed);
    this.#card.dataset.player = name;
    this.onGone = onGone;
  }

  get card() {
    return this.#card;
  }

  /** Joins `match` through the node at the URL `base`. Rejects if it gets no seat. */
  async join(base, match) {
    const player = this;
    this.#game = new Rookery(base, {
      keep: "memory",
      // The page drops it as a bad network does.
      WebSocket: class extends WebSocket {
        constructor(...where) {
          super(...where);
          player.#socket = this;
        }
      },
    });
    this.#game.on("link", (state, why) => this.#linked(state, why));
    await this.#game.guest(this.name);
    this.#seated(await this.#game.join(match, undefined, { role: this.role }));
  }

  /** Sends what a person wrote, as the next input. */
  async send(text) {
    if (!this.#match) return;
    let data;
    try {
      data = write(this.#match.codec, text);
    } catch (error) {
      this.#line("not sent", error.message, "bad");
      return;
    }
    this.#line("→ input", show(data));
    try {
      await this.#match.send(data);
    } catch (error) {
      this.#line(`input ${show(data)} failed`, `${error.code} ${error.message} ${details(error)}`, "bad");
    }
  }

  /** Closes this player's session, which gives up the seat, and removes the card. */
  leave() {
    this.#game?.close();
    this.#card.remove();
    this.onGone(this);
  }

  /** Adds a line about the match itself to this player's feed. */
  note(kind, text, tone) {
    this.#line(kind, text, tone);
  }

  #seated(match) {
    this.#match = match;
    match.on("data", (data, _at, seq) => this.#line(`seq ${seq}`, show(data)));
    match.state.on("change", () => this.#publish());
    match.on("players", (change) => this.#line("players", describe(change)));
    match.on("waiting", (why) => this.#line("waiting", why ?? "no more"));
    match.on("reset", () => {
      this.#line("reset", "something was missed for good");
      this.#sit();
    });
    match.on("moved", () => this.#sit());
    match.on("over", (why, result) => this.#line(why, why === "ended" ? show(result) : (result?.message ?? result), why === "ended" ? "good" : "bad"));
    this.#sit();
  }

  #sit() {
    const { seat, codec, players } = this.#match;
    this.#seat.textContent = `seat ${seat}, ${this.role}`;
    this.#card.dataset.seat = seat;
    this.#input.placeholder = codec === "json" ? "a JSON payload; Enter sends it" : "JSON, sent as MessagePack; or base64:…";
    this.#line("joined", `seat ${seat}, with ${[...players.values()].map((player) => `${player.seat}: ${player.name}`).join(", ")}`, "good");
  }

  #publish() {
    const rows = this.#match.state.entries().map(([name, value]) => [make("dt", { textContent: name }), make("dd", { textContent: show(value) })]);
    this.#state.replaceChildren(make("dl", { className: "facts" }, ...rows.flat()));
  }

  #line(kind, text, tone = "") {
    const line = make("li", { className: tone }, make("span", { className: "kind", textContent: `${kind} ` }), text ?? "");
    this.#feed.prepend(line);
    while (this.#feed.childElementCount > LINES_MAX) this.#feed.lastElementChild.remove();
  }

  #linked(state, why) {
    this.#card.dataset.link = state;
    if (this.#match) this.#line("connection", why ? `${state}: ${why.message}` : state, state === "online" ? "good" : "bad");
  }
}

function describe({ joined = [], left = [], away = [], back = [] }) {
  const words = [
    ...joined.map((player) => `${player.name} took seat ${player.seat}`),
    ...left.map((departure) => `seat ${departure.seat} is free (${departure.reason})`),
    ...away.map((seat) => `seat ${seat} is away`),
    ...back.map((seat) => `seat ${seat} is back`),
  ];
  return words.join(", ");
}

function details(error) {
  const known = Object.entries(error.details ?? {});
  return known.map(([key, value]) => `${key}: ${typeof value === "string" ? value : JSON.stringify(value)}`).join(", ");
}
