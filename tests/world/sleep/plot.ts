// A zone with one timer, for `scripts/bench sleep`. It echoes inputs, and so serves as a live match too.

import type { Context, Gates, Manifest, Player, Seat } from "rookery";

export const gates = {
  enter: (_ctx, { zone, data }) => ({ zone, data }),
} satisfies Gates;

export default class Plot {
  static manifest: Manifest = { name: "plot", quickPlay: false, durability: "stored", sleepAfterMs: 1000, backend: true };

  /** Sets the zone's timer if the joining player passes `ripeAt`, a Unix time in milliseconds. */
  join(ctx: Context, _player: Player, ripeAt: unknown): void {
    if (typeof ripeAt === "number") ctx.after(ripeAt - ctx.unixMs, "ripen", ripeAt);
  }

  /** The timer's callback. Each call leaves an entry with its time in the counter ledger. */
  ripen(ctx: Context, ripeAt: number): void {
    ctx.commit().add(null, `crop-${ripeAt % 64}`, 1, { reason: String(ripeAt) });
  }

  message(ctx: Context, from: Seat, input: unknown): void {
    ctx.send(from, input);
  }
}
