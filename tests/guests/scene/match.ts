// A module that stores a player's texts and gold in every place that a module can, for the tests of cross-cutting rules.

export const leaderboards = { wins: { keep: "sum" } };

export const gates = {
  chat(ctx) {
    ctx.commit.add(ctx.player.id, "lines", 1);
  },
  watch: () => true,
  replay: () => ({ seats: "all" }),
};

export const functions = {
  earn(ctx, { scene, gold }) {
    const { id } = ctx.player;
    ctx.commit.add(id, "gold", gold).put(id, "bag", "gold", gold).submit("wins", id, gold, { bucket: scene });
  },
  purse: (ctx) => ctx.counter(ctx.player.id, "gold"),
  gift(ctx, { scene, to, words }) {
    ctx.commit.notify(to, "gift", words).webhook("studio", words, null).job("first", { scene, words });
    return words;
  },
};

// No job has the player's id in its data.
export const jobs = {
  first(ctx, { scene, words }) {
    ctx.commit.once(scene).job("second", words);
    return words;
  },
  second(ctx, words) {
    ctx.commit.job("third", words, { afterMs: 86_400_000 });
    return words;
  },
  third() {},
};

export default class {
  static manifest = { name: "game", maxPlayers: 64, readable: ["bag"] };
  start(ctx, { params }) {
    if (params?.scene) ctx.setLabel(params);
  }
  message(ctx, _seat, { finish, fail }) {
    if (fail) throw new Error(fail);
    if (!finish) return;
    ctx.mark(finish);
    ctx.finish(finish);
  }
  signal(ctx, { topic, data }) {
    if (topic !== "operator") return;
    ctx.commit(data.text).add(data.pay, "tips", 1);
    ctx.mail.say(data.channel, data.text);
  }
}
