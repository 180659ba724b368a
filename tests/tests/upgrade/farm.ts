// A script for zones and for matches that sleep. Players reap grain into their bags, store it in the barn, and carry it through doors.
// The released version builds it, so it uses only what that version has.

import type { Context, Manifest, Match, Seat } from "rookery";

const HOUR_MS = 3_600_000;
const SLEEP_AFTER_MS = HOUR_MS;

interface Order {
  reap?: number;
  store?: number;
  /** The zone to which the player goes. The way adds one to the bag. */
  go?: string;
  /** Grain that comes into the barn in an hour. A `sow` is part of the saved state, and a `graft` is a closure, which only an image holds. */
  sow?: number;
  graft?: number;
  /** Grain that leaves the bag for a counter, by a commit without a key. */
  sell?: number;
}

export default class Farm implements Match {
  static manifest: Manifest = {
    name: "farm",
    maxPlayers: 10,
    durability: "stored",
    backend: true,
    sleepAfterMs: SLEEP_AFTER_MS,
    graceMs: 366 * 24 * HOUR_MS,
  };

  barn = 0;
  farmers = new Map<Seat, { id: string; bag: number }>();
  // Sleepers age with the date, so the seats of a kept one lapse after a year. A seat that is lost without `leave` loses its bag.
  lapsed = new Map<string, number>();

  join(ctx: Context, { seat, id }: { seat: Seat; id: string }, carried?: { bag: number }): void {
    this.farmers.set(seat, { id, bag: carried?.bag ?? this.lapsed.get(id) ?? 0 });
    this.resync(ctx, seat);
  }

  leave(_ctx: Context, seat: Seat): void {
    const { id, bag } = this.farmers.get(seat)!;
    this.lapsed.set(id, bag);
    this.farmers.delete(seat);
  }

  resync(ctx: Context, seat: Seat): void {
    ctx.send(seat, { bag: this.farmers.get(seat)!.bag, barn: this.barn });
  }

  async message(ctx: Context, seat: Seat, { reap = 0, store = 0, go, sow, graft, sell }: Order): Promise<void> {
    const farmer = this.farmers.get(seat)!;
    if (go) return ctx.mail.transfer(1, seat, go, { bag: farmer.bag + 1 });
    if (sow) ctx.after(HOUR_MS, "ripen", sow);
    if (graft) setTimeout(() => (this.barn += graft), HOUR_MS);
    if (sell) {
      await ctx.commit().add(farmer.id, "sold", sell);
      farmer.bag -= sell;
    }
    farmer.bag += reap - store;
    this.barn += store;
    this.resync(ctx, seat);
  }

  ripen(_ctx: Context, grain: number): void {
    this.barn += grain;
  }
}
