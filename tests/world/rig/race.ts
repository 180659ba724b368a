// A match that counts its inputs, and ends with a prize for whoever asks. games.mjs builds it once for each durability.

import { DURABILITY } from "./durability.ts";

export const leaderboards = { wins: { keep: "sum" }, steps: { keep: "sum" } };

export const functions = {
  /** Adds to a counter that all players share, so that all their calls change the same row. */
  donate(ctx) {
    ctx.commit.add(null, "pot", 1);
  },

  /**
   * Makes a purchase that sends a webhook. `order` selects how it is sent: under the key of the `call`, under that of a `receipt`, or by a
   * `job`.
   */
  order(ctx, order: string) {
    ctx.commit.add(ctx.player.id, "orders", 1, { reason: order });
    if (order === "receipt") ctx.commit.once(order);
    if (order === "job") ctx.commit.job("announce", order);
    else jobs.announce(ctx, order);
  },
};

export const jobs = {
  announce(ctx, order: string) {
    ctx.commit.webhook("studio", "order.placed", { order });
  },
};

export default class {
  static manifest = { name: `race-${DURABILITY}`, durability: DURABILITY, maxPlayers: 2, graceMs: 120_000 };
  id = "";
  steps = 0;
  players = {};

  start(_ctx, { matchId }) {
    this.id = matchId;
  }

  join(_ctx, { seat, id }) {
    this.players[seat] = id;
  }

  message(ctx, seat, input) {
    if (!input.wins) return ctx.send(seat, { steps: ++this.steps });
    const winner = this.players[seat];
    const commit = ctx.commit("prize").add(winner, "gold", 10, { reason: "race" }).add(winner, "cups", 1, { reason: "cup" });
    commit.submit("wins", winner, 1).submit("steps", winner, this.steps).notify(winner, "won");
    commit.webhook("studio", "race.won", { match: this.id, winner });
    ctx.finish({ winner });
  }
}
