// What the launch adds to the template `cards`. It is copied into the project, beside shop.ts.

import type { Functions, Gates } from "rookery";
import { checked, EDITION } from "./edition.ts";
import { functions as shop } from "./shop.ts";

export const functions = {
  ...shop,
  wear: (ctx, back: unknown) => shop.wear(ctx, checked(back)),
  edition: () => EDITION,

  /** A purchase that only the floor of the counter guards. The ledger has its order as the reason. */
  pack(ctx, order: string) {
    ctx.commit.add(ctx.player.id, "gold", -100, { reason: order });
  },

  /** Computes for some tens of milliseconds. */
  ponder() {
    let hands = Array.from({ length: 500 }, (_, seat) => ({ seat, cards: ["8S", "QH"] }));
    for (let turn = 0; turn < 20; turn++) hands = JSON.parse(JSON.stringify(hands));
    return hands.length;
  },
} satisfies Functions;

export const gates = {
  signIn(ctx, { created }) {
    if (created) ctx.commit.add(ctx.player.id, "gold", 50, { reason: "welcome" });
  },
} satisfies Gates;
