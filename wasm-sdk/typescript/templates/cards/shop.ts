// The game's backend functions, run on the server outside any match: the shop, called with `game.call`, and a public list of top players.

import { type FunctionContext, type Functions, Refusal } from "rookery";
import { BACKS, type Back, type Look, PRICES } from "./shared/backs.ts";

export async function lookOf(ctx: Pick<FunctionContext, "storageOf">, player: string): Promise<Look> {
  return (await ctx.storageOf(player, "shop").get<Look>("look"))?.value ?? { owned: ["red"], worn: "red" };
}

export const functions = {
  async shop(ctx) {
    const [gold, look] = await Promise.all([ctx.counter(ctx.player.id, "gold"), lookOf(ctx, ctx.player.id)]);
    return { gold, ...look };
  },

  /** Selects a card back for the player, and buys it first if they do not own it. Two concurrent calls cannot spend the same gold. */
  async wear(ctx, back: Back) {
    if (!BACKS.includes(back)) throw new Refusal("The shop has no such back");
    const { id } = ctx.player;
    const { owned } = await lookOf(ctx, id);
    if (!owned.includes(back)) {
      if ((await ctx.counter(id, "gold")) < PRICES[back]) throw new Refusal("Not enough gold. Win a round!");
      ctx.commit.add(id, "gold", -PRICES[back], { reason: back });
      owned.push(back);
    }
    ctx.commit.put(id, "shop", "look", { owned, worn: back });
  },

  /** The best players, for a home page. world.toml lets anybody read this without a sign-in. */
  async best(ctx) {
    const { entries } = await ctx.leaderboard("rating").top({ limit: 10 });
    return entries.map(({ name, score }) => ({ name, rating: score }));
  },
} satisfies Functions;
