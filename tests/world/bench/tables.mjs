// The players of `scripts/bench sixty`: pairs who keep playing one match of `cards`, and start a new one if theirs is lost.

import { randomUUID } from "node:crypto";
import { agreement, makeMove } from "../../launch/bots.mjs";
import { connect, signIn, sync } from "../../launch/client.mjs";
import { MODULE } from "../../launch/game.mjs";
import { inTime, sleep } from "../../rig/waiting.mjs";

/**
 * The timeout for a player's request or move. It is longer than the lease of a match whose owner and backup are both dead, so by then the
 * players must have been told of the loss.
 */
const PATIENCE_MS = 90_000;
const AFTER_FAILURE_MS = 1000;

export class Tables {
  /**
   * All moves, each with its `match` and the times `from` and `to` of its wait for an answer. `to` is missing while the move is pending.
   */
  moves = [];
  /** Matches that were over for their players, or did not answer. Each has `match`, `why` and `at`. */
  losses = [];
  /** Sign-ins and joins that have failed, with `why` and `at`. */
  refusals = [];
  #isOpen = true;

  constructor({ studio, random, thinkMs }) {
    Object.assign(this, { studio, random, thinkMs });
    studio.site.onClose(() => {
      this.#isOpen = false;
    });
  }

  /** Resolves when the pair is seated. It plays until the site closes. */
  async open(number) {
    const random = this.random.fork(number);
    const games = await Promise.all([0, 1].map(() => this.#insist(() => this.#signIn(random))));
    const sit = () => this.#insist(() => this.#sit(games));
    const keep = async (first) => {
      for (let seats = first; this.#isOpen; seats = await sit()) await this.#play(seats, random);
    };
    keep(await sit());
  }

  /** Resolves when every move that began before now has been seen, or its match is lost. */
  async caughtUp() {
    const waiting = this.moves.filter(({ to }) => !to);
    while (waiting.some(({ to }) => !to)) await sleep(100);
  }

  async #insist(work) {
    while (this.#isOpen) {
      try {
        return await inTime(PATIENCE_MS, work());
      } catch (error) {
        this.refusals.push({ why: error.code ?? error.message, at: Date.now() });
        await sleep(AFTER_FAILURE_MS);
      }
    }
  }

  async #signIn(random) {
    const game = connect(this.studio.any(random).url);
    this.studio.site.onClose(() => game.close());
    await signIn(game, randomUUID());
    return game;
  }

  async #sit(games) {
    const seats = [];
    for (const game of games) {
      const match = await (seats[0] ? game.join(seats[0].match.id) : game.quick(MODULE, null, { label: { table: randomUUID() } }));
      seats.push({ match, synced: await sync(match) });
    }
    await agreement(seats);
    return seats;
  }

  async #play(seats, random) {
    const match = seats[0].match.id;
    let over;
    for (const seat of seats) {
      seat.match.on("over", (why) => {
        over ??= why;
      });
    }
    while (this.#isOpen) {
      await sleep(random.between(0.5, 1.5) * this.thinkMs);
      const move = { match, from: Date.now() };
      this.moves.push(move);
      const failure = await inTime(PATIENCE_MS, makeMove(seats)).catch((error) => error);
      move.to = Date.now();
      if (failure) {
        move.isLost = true;
        this.losses.push({ match, why: over ?? failure.code ?? failure.message, at: move.from });
        for (const seat of seats) seat.match.leave().catch(() => {});
        return;
      }
    }
  }
}
