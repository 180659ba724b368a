// A shop, and a match that pays rewards, for the tests of commits and functions and for `scripts/bench capacity`.
import { Refusal } from "rookery";

export const functions = {
  async buy(ctx, _item) {
    if ((await ctx.counter(ctx.player.id, "gold")) < 10) throw new Refusal("not enough gold");
    ctx.commit.add(ctx.player.id, "gold", -10);
    return true;
  },
  // No floor protects this purse: only what was read does.
  async buyFrom(ctx, purse) {
    if ((await ctx.counter(purse, "gold")) < 10) throw new Refusal("not enough gold");
    ctx.commit.add(purse, "gold", -10, { floor: -1e9 }).add(ctx.player.id, "swords", 1);
  },
  // A value and a counter, each read and written.
  async trade(ctx, { to, amount }) {
    const [mine, theirs] = await Promise.all([ctx.player.id, to].map((id) => ctx.storageOf(id, "bag").get("gems")));
    if ((mine?.value ?? 0) < amount) throw new Refusal("not enough gems");
    ctx.commit.put(ctx.player.id, "bag", "gems", mine.value - amount).put(to, "bag", "gems", (theirs?.value ?? 0) + amount);
    ctx.commit.add(to, "gold", -amount).add(ctx.player.id, "gold", amount);
  },
  async gems(ctx) {
    return (await ctx.storageOf(ctx.player.id, "bag").get("gems"))?.value;
  },
  async work(ctx) {
    const shifts = await ctx.counter(ctx.player.id, "shifts");
    ctx.commit.add(ctx.player.id, "shifts", 1);
    return shifts + 1;
  },
  redeem(ctx, receipt) {
    console.log(`redeems ${receipt}`);
    ctx.commit.once(receipt).add(ctx.player.id, "gold", 100, { reason: receipt });
    return Math.random();
  },
  overdraw(ctx) {
    ctx.commit.add(ctx.player.id, "swords", 1).add(ctx.player.id, "gold", -1e6);
  },
  throws(ctx) {
    ctx.commit.add(ctx.player.id, "gold", 1);
    throw new Error("a secret of the author");
  },
  async spins(ctx) {
    for (;;) {
      await ctx.counter(null, "nothing");
      for (let turn = 0; turn < 1e5; turn++);
    }
  },
  async hangs() {
    await new Promise(() => {});
  },
  async host(ctx) {
    return (await ctx.createMatch({ private: true })).match;
  },
};

export const jobs = {
  grant(ctx, { player, gold, gems }) {
    ctx.commit.add(player, "gold", gold);
    if (gems) ctx.commit.put(player, "bag", "gems", gems);
  },
};

export default class {
  static manifest = { name: "bank", durability: "stored" };
  players = [];
  join(_ctx, { seat, id }) {
    this.players[seat] = id;
  }
  async message(ctx, seat, { key, gold, finish }) {
    const commit = ctx.commit(key).add(this.players[seat], "gold", gold);
    if (finish) return ctx.finish({ paid: gold });
    try {
      const { repeat } = await commit;
      ctx.send(seat, { repeat, gold: await ctx.counter(this.players[seat], "gold") });
    } catch (error) {
      ctx.send(seat, { error: error.code });
    }
  }
}
