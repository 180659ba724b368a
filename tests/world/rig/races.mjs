// Simulates players of race.ts. Each race (one match) records what its player has received, and verdicts.mjs checks that.

import { randomUUID } from "node:crypto";
import { inTime, sleep } from "../../rig/waiting.mjs";

const STEP_MS = 400;
const AFTER_FAILURE_MS = 1000;

class Race {
  #match;
  #wake;
  #isWinning = false;

  constructor({ record, patienceMs }, game, match, facts) {
    /**
     * The record of this race. `over` is why it ended for the player. `commits` is the prize's status in the end message, and `settled`
     * its status in a later one.
     */
    this.noted = { ...facts, id: match.id, player: game.player, from: record.now(), resets: 0, silenceMs: 0 };
    const { noted } = this;
    this.#match = match;
    game.on("push", (push) => {
      if (push.match === noted.id && push.type === "match.ended") noted.commits = push.commits;
    });
    game.on("settled", ({ match, commits }) => {
      if (match === noted.id) noted.settled = commits;
    });
    match.on("reset", () => noted.resets++);
    match.on("over", (over, result) => Object.assign(noted, { over, winner: result?.winner, to: record.now() }));
    for (const event of ["data", "reset", "over"]) match.on(event, () => this.#wake?.());
    this.done = this.#run(patienceMs);
  }

  /** Has the player win the race. Resolves when the race is over, or hangs. */
  win() {
    this.#isWinning = true;
    return this.done;
  }

  /**
   * Plays the race, sending each input after the answer to the previous one. Only a reset, which may have dropped an input, lets the
   * player send another without an answer.
   */
  async #run(patienceMs) {
    const { noted } = this;
    while (!noted.over && !noted.hangs) {
      const began = performance.now();
      const answered = new Promise((resolve) => {
        this.#wake = resolve;
      });
      noted.hasAskedToWin = this.#isWinning;
      // A send fails when the match is over, which `over` says.
      this.#match.send({ wins: this.#isWinning }).catch(() => {});
      noted.hangs = await inTime(patienceMs, answered).then(
        () => false,
        () => true,
      );
      noted.silenceMs = Math.max(noted.silenceMs, performance.now() - began);
      if (!this.#isWinning) await sleep(STEP_MS);
    }
  }
}

export class Races {
  #all = [];
  #lanes = [];
  #isOpen = true;

  /** A race hangs when it has not answered for `patienceMs`. */
  constructor({ studio, record, patienceMs }) {
    Object.assign(this, { studio, record, patienceMs });
    studio.site.onClose(() => this.finish());
  }

  get noted() {
    return this.#all.map(({ noted }) => noted);
  }

  /** Opens a race, which plays until it is told to win. `place` has a `url`, and may have a `region`. */
  async open(place, durability, player) {
    const game = player ?? (await this.#signIn(place));
    const match = await this.record.request("open a race", () => game.quick(`race-${durability}`, null, { label: { race: randomUUID() } }));
    const race = new Race(this, game, match, { durability, region: place.region });
    this.#all.push(race);
    return race;
  }

  /** Has one player open and win races one after the other, each after a seeded time of up to `longestMs`. */
  keepRacing(place, durability, random, longestMs) {
    let game;
    const once = async () => {
      game ??= await this.#signIn(place);
      const race = await this.open(place, durability, game);
      await sleep(random.between(0, longestMs));
      await race.win();
    };
    const lane = async () => {
      while (this.#isOpen) if (!(await this.record.errand(once))) await sleep(AFTER_FAILURE_MS);
    };
    this.#lanes.push(lane());
  }

  async #signIn(place) {
    const game = await this.record.request("sign in, new", () => this.studio.guest(place));
    this.record.newcomers.push(game.player);
    return game;
  }

  /** Wins all races that are open. */
  async finish() {
    this.#isOpen = false;
    await Promise.all([...this.#lanes, ...this.#all.map((race) => race.win())]);
  }
}
