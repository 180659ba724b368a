// Players who come and go. Each is new, plays for a while, and never returns. Every other one is then erased.

import { connect, signIn, sync } from "../../launch/client.mjs";
import { eventually, inTime, sleep } from "../../rig/waiting.mjs";
import { Bot } from "../realm/bot.mjs";

/** @import { Random } from "../../launch/random.mjs" */
/** @import { Venue } from "./venue.mjs" */

const HERO_MS = /** @type {const} */ ([20_000, 40_000]);
/** The range of durations for which players stay away, long enough for their match to fall asleep. */
const AWAY_MS = /** @type {const} */ ([8000, 12_000]);
const ANSWER_MS = 60_000;

export class Players {
  #isOpen = true;
  #count = 0;

  /** @param {Venue} venue @param {any} client @param {Random} random */
  constructor(venue, client, random) {
    this.venue = venue;
    this.client = client;
    this.random = random;
    this.balancer = venue.site.host();
    venue.site.onClose(() => {
      this.#isOpen = false;
    });
  }

  start() {
    const repeat = async (/** @type {() => Promise<void>} */ life) => {
      while (this.#isOpen) await Promise.all([life(), sleep(AWAY_MS[0])]);
    };
    repeat(() => this.#hero());
    repeat(() => this.#pair());
  }

  /** Simulates a player with a bot of `scripts/chaos realm`, including its reloads and network losses. */
  async #hero() {
    const { venue, client, balancer, random } = this;
    const number = ++this.#count;
    /** @type {import("../realm/bot.mjs").Crowd} */
    const crowd = { client, balancer, choose: () => venue.anyNode(), mood: "lively", errors: [] };
    const bot = Bot.start(`Hero ${number}`, crowd, random.fork(number));
    let player = "";
    await venue.attempt("hero", async () => {
      player = await eventually("a hero is in a zone", () => bot.match && bot.page.game.player, ANSWER_MS);
    });
    await sleep(random.between(...HERO_MS));
    crowd.mood = "gone";
    bot.close();
    if (player) await this.#dismiss(player, number);
  }

  /** Two players load the page, begin a game and let it sleep, visit a plot and a mod, and wake their game again. */
  async #pair() {
    const { venue, random } = this;
    const numbers = [++this.#count, ++this.#count];
    const games = numbers.map(() => connect(venue.anyNode().url, { learnNodes: false }));
    /** @type {(deed: string, act: () => Promise<unknown>) => Promise<void>} */
    const attempt = (deed, act) => venue.attempt(deed, () => inTime(ANSWER_MS, act()));
    await attempt("page", () => this.#loadPage());
    await attempt("sign-in", () => Promise.all(games.map((game, at) => signIn(game, `the device of the visitor ${numbers[at]}`))));
    const players = games.map(({ player }) => player);

    let id = "";
    await attempt("game", async () => {
      id = (await games[0].request("match.create", { module: "boxes" })).match;
      await this.#move(games, id);
    });
    await attempt("plot", async () => {
      // The plot counts its crops under 64 names, by the time. This time always gives the same one.
      const ripeAt = 64 * Math.ceil((Date.now() + AWAY_MS[1]) / 64);
      await (await games[0].enter("land", ripeAt, { zone: `plot-${numbers[0]}` })).leave();
    });
    // On a busy machine a mod's first match takes longer than the game waits for its players.
    const visit = attempt("visit of a mod", async () => {
      const mod = random.pick(venue.mods);
      await games[1].call(mod, "greet");
      await (await games[1].quick(mod)).send("hello");
    });
    await sleep(random.between(...AWAY_MS));
    if (id) await attempt("game", () => this.#move(games, id));
    await Promise.all([visit, sleep(AWAY_MS[0] / 2)]);
    for (const game of games) game.close();
    for (const [at, player] of players.entries()) if (player) await this.#dismiss(player, numbers[at]);
  }

  async #loadPage() {
    const { url } = this.venue.anyNode();
    for (const path of ["", this.venue.script]) {
      const response = await fetch(`${url}/${path}`, { headers: { "accept-encoding": "br, gzip" } });
      await response.arrayBuffer();
      if (!response.ok) throw new Error(`GET /${path}: HTTP ${response.status}`);
    }
  }

  /** @type {(games: any[], id: string) => Promise<void>} Both take their seats, one draws a line, and both put the game aside. */
  async #move(games, id) {
    const matches = [await games[0].join(id), await games[1].join(id)];
    const synced = await sync(matches[0]);
    const mover = await eventually("it is a player's turn", () => matches.find(({ seat }) => seat === synced.state.turn), ANSWER_MS);
    await mover.send({ type: "draw", line: this.random.pick([1, 3, 5, 19, 21, 23]) });
    for (const match of matches) await match.detach();
  }

  /** @type {(player: string, number: number) => Promise<void>} */
  #dismiss(player, number) {
    if (number % 2) return this.venue.attempt("player who stays", async () => {});
    return this.venue.attempt("erasure of a player", () => this.venue.anyNode().ask("DELETE", `players/${player}`));
  }
}
