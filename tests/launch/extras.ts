// The functions that the launch test adds to the template `cards`. This file is copied into the project, beside shop.ts.

import type { Functions, Gates } from "rookery";
import { checked, EDITION } from "./edition.ts";
import { functions as shop } from "./shop.ts";

export const functions = {
  ...shop,
  wear: (ctx, back: unknown) => shop.wear(ctx, checked(back)),
  edition: () => EDITION,

  /** A purchase of 100 gold, guarded only by the counter's lower bound. `order` is recorded as the reason in the ledger. */
  pack(ctx, order: string) {
    ctx.commit.add(ctx.player.id, "gold", -100, { reason: order });
  },

  /** A deliberately slow function, which computes for some tens of milliseconds. */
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
