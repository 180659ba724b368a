// A ticking zone with one door, for `scripts/chaos realm --doors`.

import type { Context, Manifest, Player, Seat, Setup } from "rookery";

/** How many scattered words of its memory a large zone changes in each tick. */
const WORDS_A_TICK = 200;

export default class Hall {
  static manifest: Manifest = { name: "hall", maxPlayers: 1000, tickHz: 10, quickPlay: false, durability: "stored" };
  next = "";
  ticks = 0;
  noise = 1;
  ballast = new Int32Array(0);
  heroes = new Map<Seat, { id: string; doors: number }>();

  start(_ctx: Context, { params }: Setup): void {
    const { next = "", bytes = 0 } = (params ?? {}) as { next?: string; bytes?: number };
    this.next = next;
    this.ballast = new Int32Array(bytes / 4).map(() => this.draw());
  }

  join(_ctx: Context, { seat, id }: Player, doors: unknown): void {
    this.heroes.set(seat, { id, doors: Number(doors ?? 0) });
  }

  leave(ctx: Context, seat: Seat): void {
    const hero = this.heroes.get(seat);
    if (hero) ctx.storageOf(hero.id, "heroes").write(0, "hero", hero);
    this.heroes.delete(seat);
  }

  message(ctx: Context, from: Seat): void {
    ctx.mail.transfer(0, from, this.next, (this.heroes.get(from)?.doors ?? 0) + 1);
  }

  tick(): void {
    this.ticks++;
    const { length } = this.ballast;
    for (let word = 0; length > 0 && word < WORDS_A_TICK; word++) this.ballast[(this.draw() >>> 0) % length] = this.draw();
  }

  /** Returns the next number of a xorshift generator, whose output does not compress. */
  private draw(): number {
    let noise = this.noise;
    noise ^= noise << 13;
    noise ^= noise >>> 17;
    noise ^= noise << 5;
    this.noise = noise;
    return noise;
  }
}
