// Runs one bot: signs in as a new guest, and passes the client to the game author's `play` function, as in
// `wasm-sdk/typescript/view/bot.html`.
//
// Each bot has its own instances of the author's files, so their variables are its own. The client, the SDK and packages are shared.

import { symlinkSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { type Match, Rookery } from "../../../clients/typescript/src/index.ts";
import { Account } from "./account.ts";
import { isOrdinary, sort } from "./faults.ts";
import { Inputs } from "./inputs.ts";
import { importing, type Owner, turnOf, unowned } from "./owners.ts";
import { timeRequests } from "./requests.ts";
import { Seats } from "./seats.ts";
import { Socket } from "./socket.ts";
import { countShortage, fail } from "./tally.ts";

/** The delay before a bot retries or plays another match. A bot that looks for its next match by itself has this long to start doing so. */
const AGAIN_MS = 2000;

let made = 0;

export class Bot implements Owner {
  readonly timers = new Set<NodeJS.Timeout>();
  readonly seats: Seats;
  isStopped = false;
  readonly #number = ++made;
  readonly #account = new Account(this);
  readonly #game: Rookery;
  readonly #inputs = new Inputs(this, () => this.seats.matches);
  #play: (game: Rookery) => unknown = () => {};
  /** The timers that the top-level code of the author's files has set. They are kept when `play` runs again. */
  #lasting = new Set<NodeJS.Timeout>();
  #phase: "starting" | "playing" | "returned" | "failed" = "starting";
  #hasArrived = false;
  /** Whether the bot's last match has ended. */
  #hasEnded = false;

  constructor(server: string) {
    // A subclass for each bot would give each socket a shape of its own, and slow down all code that uses them.
    const WebSocket = Socket.bind(undefined, this, this.#inputs);
    this.#game = new Rookery(server, { WebSocket, fetch: this.#account.fetch });
    this.#game.on("error", (error) => sort(error, "elsewhere"));
    this.#game.on("link", (_, why) => why && sort(why, "elsewhere"));
    this.#game.on("link", () => this.#inputs.endLatest());
    timeRequests(this.#game, this);
    this.seats = new Seats(this.#game, this, (match) => this.#watch(match));
  }

  /** Whether the bot is connected, and has either got its first seat or not asked for one. */
  get isOnline(): boolean {
    const isConnected = this.#game.link === "online" && (this.#phase === "playing" || this.#phase === "returned");
    this.#hasArrived ||= isConnected && this.seats.calls.seat === 0;
    return isConnected && this.#hasArrived;
  }

  /** Loads the author's files and signs in. Resolves after the first attempt to sign in, and never rejects. */
  async start(): Promise<void> {
    try {
      // Node.js runs with `--preserve-symlinks`, so each link is a folder of other modules.
      const folder = new URL(`own-${process.pid}-${this.#number}`, import.meta.url);
      // Windows lets every user make a junction, but no link. Other systems ignore the kind.
      symlinkSync(fileURLToPath(new URL("own", import.meta.url)), folder, "junction");
      importing.set(`${folder}/`, this);
      const { play } = await import(`${folder}/bot.js`).finally(() => importing.delete(`${folder}/`));
      if (typeof play !== "function") return fail("the bot's file has no `export function play(game)`");
      this.#play = play;
      this.#lasting = new Set(this.timers);
    } catch (error) {
      if (!countShortage(Object(error))) sort(error, "play");
      return;
    }
    await turnOf(this);
    if (!this.isStopped) await this.#signIn();
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    await turnOf(this);
    this.#game.close();
    for (const timer of this.timers) unowned.clearTimeout(timer);
    this.#account.release();
  }

  /** Sends a ping, to measure the latency of a request that involves no match. */
  async ping(): Promise<void> {
    await turnOf(this);
    if (this.isOnline && !this.isStopped) this.#game.ping().catch(() => {});
  }

  async #signIn(): Promise<void> {
    try {
      await this.#game.guest(`Bot ${this.#number}`);
      if (!this.isStopped) void this.#run();
    } catch (error) {
      sort(error, "elsewhere");
      setTimeout(() => this.#signIn(), AGAIN_MS);
    }
  }

  async #run(): Promise<void> {
    for (const timer of this.timers) {
      if (this.#lasting.has(timer)) continue;
      unowned.clearTimeout(timer);
      this.timers.delete(timer);
    }
    this.#phase = "playing";
    try {
      await this.#play(this.#game);
      this.#phase = "returned";
      if (this.#hasEnded) this.#playAgainSoon();
    } catch (error) {
      if (this.isStopped) return;
      sort(error, "play");
      if (!isOrdinary(error)) [this.#phase, this.#hasArrived] = ["failed", false];
      for (const match of this.seats.matches) match.leave().catch(() => {});
      setTimeout(() => this.#run(), AGAIN_MS);
    }
  }

  /** Runs `play` again after a delay, unless the bot has or is asking for a seat by then. Otherwise load would drop as matches end. */
  #playAgainSoon(): void {
    setTimeout(() => {
      const { isSeated, calls } = this.seats;
      if (this.#phase !== "returned" || isSeated || calls.seat + calls.queue > 0) return;
      this.#hasEnded = false;
      void this.#run();
    }, AGAIN_MS);
  }

  #watch(match: Match): void {
    this.#hasEnded = false;
    this.#inputs.watch(match);
    match.on("over", () => {
      this.#hasEnded = true;
      this.#playAgainSoon();
    });
  }
}
