// The game that the console's test looks at. Whatever a player sends goes into its state, label, log, outputs and errors.

import { t } from "rookery";

const State = t.struct({ pot: t.int(), hands: t.bySeat(t.struct({ name: t.text(), says: t.text(), card: t.int().owner() })) });

export default class {
  static manifest = { name: "table", version: "1.0.0", durability: "replicated", tickHz: 5 };
  static schema = State;
  state = State.create();
  bets = 0;

  join(_, { seat, name }) {
    this.state.hands.set(seat, { name, says: "", card: 700 + seat });
  }

  tick() {}

  message(ctx, from, { bet = 0, says = "", fails }) {
    if (fails) throw new Error(fails);
    console.log(`seat ${from} bets ${bet}: ${says}`);
    this.state.pot += bet;
    this.state.hands.get(from).says = says;
    ctx.setLabel({ says });
    ctx.send(from, { bets: ++this.bets, says });
    ctx.sync();
  }
}

export const leaderboards = { winnings: { keep: "sum" } };
export const schedules = { nightly: { cron: "0 3 * * *", job: "pay" } };

export const functions = {
  win(ctx, says) {
    const { id } = ctx.player;
    ctx.commit.add(id, "gold", 250, { reason: says }).submit("winnings", id, 250, { data: says }).job("pay", says);
  },
};

export const jobs = {
  pay(_, says) {
    throw new Refusal(says);
  },
};
