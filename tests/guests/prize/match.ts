// A match that ends by itself after a moment, with a reward, a score and a webhook. For the chaos run of commits.
export const leaderboards = { wins: { keep: "sum" }, paid: { keep: "sum" } };

export default class {
  static manifest = { name: "prize", durability: "replicated" };
  start(ctx, { matchId, params }) {
    this.id = matchId;
    this.winner = params.winner;
    ctx.setTimer(1, 200 + ctx.random.below(2000));
  }
  timer(ctx) {
    const commit = ctx.commit("reward").add(this.winner, "gold", 10).submit("wins", this.winner, 1).submit("paid", this.id, 1);
    commit.webhook("studio", "prize.won", { match: this.id, winner: this.winner });
    ctx.finish({ winner: this.winner });
  }
}
