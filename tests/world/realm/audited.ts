// The template `zone`, extended for the chaos run: a readable record of its items, a `leave` that traps on request, and several dungeons
// at once. It adds no safeguards of its own. game.mjs builds it beside a copy of the template.

import type { Context, Player, Seat, Signal } from "rookery";
import { EDITION } from "./edition.ts";
import Zone from "./match.ts";
import type { Offer, Thing, Walker } from "./shared/state.ts";
import type { Types } from "./shared/types.ts";
import type { Kind } from "./shared/world.ts";

export { gates } from "./match.ts";

/**
 * The number of dungeon names. It exceeds how many dungeons may run at once, so that some transfers are refused. Names are reused after
 * their zones have ended.
 */
const DUNGEONS = 6;

export default class Audited extends Zone {
  static manifest = { ...Zone.manifest, ...EDITION, graceMs: 1500 };

  spawned: Thing[] = [];
  doors = 0;
  trades = 0;
  trapsUntilMs = 0;

  join(ctx: Context<Types>, player: Player, data: unknown): void {
    super.join(ctx, player, data);
    if (player.transferredFrom && player.transferredFrom !== ctx.matchId) this.doors++;
  }

  leave(ctx: Context<Types>, seat: Seat): void {
    super.leave(ctx, seat);
    if (ctx.unixMs < this.trapsUntilMs) throw new Error("leave traps on purpose");
  }

  signal(ctx: Context<Types>, signal: Signal): void {
    if (signal.topic === "match.ending") ctx.finish(this.books());
    if (signal.topic !== "operator") return;
    const { trapsMs, count } = signal.data as { trapsMs?: number; count?: number };
    if (trapsMs) this.trapsUntilMs = ctx.unixMs + trapsMs;
    if (count) ctx.storage(`books-${count}`).write(0, ctx.matchId, this.books());
  }

  protected spawn(ctx: Context<Types>, kind: Kind): Thing {
    const thing = super.spawn(ctx, kind);
    this.spawned.push({ ...thing });
    return thing;
  }

  protected trade(walker: Walker, offer: Offer): boolean {
    const isDone = super.trade(walker, offer);
    if (isDone) this.trades++;
    return isDone;
  }

  /** Picks a dungeon's name at random from a pair of names, which changes every 3 s. */
  protected dungeon(ctx: Context<Types>): string {
    return `dungeon-${(Math.floor(ctx.unixMs / 3000) + ctx.random.below(2)) % DUNGEONS}`;
  }

  private books(): object {
    const { spawned, doors, trades, state } = this;
    const bags = [...state.walkers.values()].map(({ id, bag }) => ({ player: id, bag }));
    return { spawned, doors, trades, bags, ground: state.ground.map(({ thing }) => thing) };
  }
}
