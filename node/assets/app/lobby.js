// The demo's lobby card: shows who is online, and a chat on the channel `room:lobby`, across all nodes. Chat identifies players by id, so
// each tab publishes its name as its presence status and watches who is in the room.

import { make } from "./elements.js";

const CHANNEL = "room:lobby";
const LINES_MAX = 100;
const HISTORY = 20;
const RETRY_MS = 3000;

export class Lobby {
  #lines;
  #people;
  #count;
  #text;
  #note;
  #game;
  #channel = null;
  // Player id to what presence last said of them.
  #known = new Map();
  #shown = [];

  /** Builds the lobby inside the element `card`. `game` is the Rookery client; the lobby is joined when it first connects. */
  constructor(card, game) {
    this.#game = game;
    this.#count = make("p", { id: "lobby-count" });
    this.#people = make("ul", { id: "lobby-people", className: "people" });
    this.#lines = make("ol", { id: "lobby-lines", className: "lines" });
    this.#lines.setAttribute("aria-live", "polite");
    this.#text = make("input", { id: "lobby-text", maxLength: 300, placeholder: "A line to everyone", autocomplete: "off" });
    this.#text.setAttribute("aria-label", "A line to everyone in the lobby");
    this.#note = make("p", { id: "lobby-note", className: "note", hidden: true });
    const form = make("form", { className: "say" }, this.#text, make("button", { textContent: "Send" }));
    form.onsubmit = (event) => {
      event.preventDefault();
      this.#send();
    };
    card.append(make("div", { className: "card-head" }, make("h2", { textContent: "Lobby" }), this.#count), this.#people, this.#lines, form, this.#note);
    game.on("presence", (one) => {
      this.#known.set(one.player, one);
      this.#draw();
    });
    const ended = game.on("link", (state) => {
      if (state !== "online") return;
      ended();
      this.#enter();
    });
  }

  async #enter() {
    try {
      await this.#game.presence.set(this.#game.name ?? "guest");
      const channel = await this.#game.channel(CHANNEL);
      this.#channel = channel;
      channel.on("message", (line) => this.#add([line]));
      channel.on("missed", () => this.#remember());
      channel.on("members", (joined) => {
        this.#watch(joined.filter((one) => !this.#known.has(one)));
        this.#draw();
      });
      channel.on("left", () => this.#again());
      await Promise.all([this.#remember(), this.#watch([...channel.members])]);
      this.#say("");
    } catch (error) {
      this.#say(`The lobby is closed: ${error.message}`);
      this.#again();
    }
  }

  #again() {
    this.#channel = null;
    setTimeout(() => this.#enter(), RETRY_MS);
  }

  async #remember() {
    this.#add(await this.#channel.history({ limit: HISTORY }));
  }

  async #watch(players) {
    if (!players.length) return;
    try {
      for (const one of await this.#game.presence.watch(players)) this.#known.set(one.player, one);
      this.#draw();
    } catch {
      // Names stay short ids until the next member comes.
    }
  }

  async #send() {
    const text = this.#text.value.trim();
    if (!text || !this.#channel) return;
    try {
      await this.#channel.say(text);
      this.#text.value = "";
      this.#say("");
    } catch (error) {
      this.#say(error.code === "connection_lost" ? "The connection was lost: look whether the line is there." : `Not sent: ${error.message}`);
    }
  }

  /** Merges chat lines into those shown, sorted by number, because lines that arrive later may be older. */
  #add(lines) {
    const known = new Map([...this.#shown, ...lines].map((line) => [line.message, line]));
    this.#shown = [...known.values()].sort((a, b) => a.message - b.message).slice(-LINES_MAX);
    this.#draw();
  }

  #name(player) {
    if (player === this.#game.player) return this.#game.name ?? "you";
    return this.#known.get(player)?.status ?? `guest ${player.slice(-4)}`;
  }

  #say(text) {
    this.#note.hidden = !text;
    this.#note.textContent = text;
  }

  #draw() {
    const me = this.#game.player;
    const members = [...new Set([...(this.#channel?.members ?? []), me])];
    const online = members.filter((one) => one === me || this.#known.get(one)?.online !== false);
    this.#count.textContent = `${online.length} online`;
    this.#people.replaceChildren(...online.map((one) => make("li", { textContent: one === me ? `${this.#name(one)} (you)` : this.#name(one) })));
    this.#lines.replaceChildren(...this.#shown.map(({ from, text }) => make("li", {}, make("strong", { textContent: this.#name(from) }), ` ${text}`)));
    this.#lines.scrollTop = this.#lines.scrollHeight;
    document.body.dataset.online = online.length;
  }
}
