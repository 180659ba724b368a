// The game of `scripts/chaos operator`: zones with doors, ordinary matches, and a shop. Each answer names the build that gave it.
// game.mjs writes edition.ts beside a copy.

import type { Context, Manifest, Player, Seat } from "rookery";
import { EDITION } from "./edition.ts";

export const functions = {
  buy(ctx, receipt: string): void {
    ctx.commit.add(ctx.player.id, "gems", 1, { reason: receipt });
  },
};

export default class Land {
  static manifest: Manifest = { name: "land", maxPlayers: 50, graceMs: 20_000, ...EDITION };
  steps = 0;
  players = new Map<Seat, string>();

  join(_ctx: Context, { seat, id }: Player): void {
    this.players.set(seat, id);
  }

  leave(_ctx: Context, seat: Seat): void {
    this.players.delete(seat);
  }

  message(ctx: Context, from: Seat, input: unknown): void {
    const { sentAt, door } = (input ?? {}) as { sentAt?: number; door?: string };
    ctx.send(from, { sentAt, build: EDITION.version, steps: ++this.steps });
    if (typeof door === "string") ctx.mail.transfer(0, from, door, null);
  }

  signal(): void {}
}
