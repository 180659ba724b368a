// A game that is written in the plain way, for the tests of defaults. A match runs the function of `ORDERS` that an input names.

import { type Context, type Functions, type Gates, type Hooks, type Match, type Player, Refusal, type Seat, t } from "rookery";

const State = t.struct({ pot: t.int() });

export const functions = {
  redeem(ctx, receipt: string) {
    ctx.commit.once(receipt).add(ctx.player?.id ?? null, "gems", 5);
    return `the voucher of ${ctx.player?.id}`;
  },
  async enter(ctx) {
    const { entries } = await ctx.storage("entrants").list();
    if (entries.length >= 2) throw new Refusal("full");
    ctx.commit.put(null, "entrants", ctx.player?.id ?? "", true);
  },
  async befriend(ctx, other: string) {
    const player = ctx.player?.id ?? "";
    const { relations } = await ctx.relations({ kind: "friend", player: other });
    if (relations.length >= 2) throw new Refusal("full");
    ctx.commit.relate({ kind: "friend", player, other });
  },
  hide(ctx) {
    const player = ctx.player?.id ?? null;
    ctx.commit.put(player, "puzzle", "solution", "swordfish").put(player, "bag", "rope", "hemp");
  },
} satisfies Functions;

export const hooks = {
  paid(ctx, { order }: { order: string }) {
    ctx.commit.once(`order ${order}`).add(null, "orders", 1);
    return order;
  },
} satisfies Hooks;

export const gates = {
  chat: (_ctx, { text }) => ({ text: text.replaceAll("darn", "****") }),
  name(_ctx, { name }) {
    if (name === "admin") throw new Refusal("reserved");
  },
} satisfies Gates;

const ORDERS = {
  store: (ctx: Context) => ctx.storage("bags").put("ana", { bag: new Map([["rope", 1]]) }),
  tell(ctx: Context) {
    ctx.send("everyone", { at: Number.NaN });
    ctx.send("everyone", { told: true });
  },
  overflow(_ctx: Context, game: Fair) {
    game.state.pot = 3_000_000_000;
  },
  reward(ctx: Context) {
    for (let winner = 0; winner < 300; winner++) ctx.commit().add(null, "rewards", 1);
    ctx.finish(null);
  },
};

export default class Fair implements Match {
  static manifest = { name: "fair", maxSpectators: 1, readable: ["bag"] };
  static schema = State;
  static inputs = t.enum("tell", "store", "overflow", "reward");
  state = State.create();

  async join(ctx: Context, { id }: Player, when: unknown): Promise<void> {
    if (when !== "at once" && when !== "later") return;
    const fee = ctx.commit().add(id, "gems", -2).add(null, "fees", 2);
    if (when === "later") await fee;
    throw new Refusal("the table is taken");
  }

  message(ctx: Context, _seat: Seat, order: keyof typeof ORDERS): void {
    ORDERS[order](ctx, this);
  }
}
