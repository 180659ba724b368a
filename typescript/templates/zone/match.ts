// One zone of a world. Zones may run on different nodes; players walk from one to the next, and keep their gems between visits.

import type { Context, Manifest, Match, Outcome, Player, Seat, Setup } from "rookery";
import { State, Walker } from "./shared/state.ts";
import { Inputs, type Types } from "./shared/types.ts";
import { beside, distance, isWall, PLACES, type Tile, towards, WALK_MS, WIDTH } from "./shared/world.ts";

// Change this while you play.
const GEMS = 4;

const GHOST_MS = 900;
/** The number of requests whose answers do not matter. A purse is read under its player's seat. */
const IGNORED = 0;

/** What a player takes to the next zone. */
interface Luggage {
  gems: number;
  x: number;
}

export default class Zone implements Match<Types> {
  static manifest: Manifest = { name: "template-game", maxPlayers: 32, quickPlay: false, durability: "stored", accepts: "namespace" };
  static schema = State;
  static inputs = Inputs;

  /** Every client in the zone has a live copy of this. */
  state = State.create({ zone: "meadow", ghost: { x: 1, y: 1 } });
  world = "";
  ghostTimer = 0;

  start(_ctx: Context<Types>, { name }: Setup): void {
    if (name?.includes("/")) [this.world, this.state.zone] = name.split("/");
  }

  join(ctx: Context<Types>, { seat, id, name, transferredFrom }: Player, data: unknown): void {
    // Only another zone is believed: a client can pass anything. `accepts` keeps the matches of other games out.
    const { gems, x } = transferredFrom ? (data as Luggage) : { gems: 0, x: 5 + (seat % 3) };
    const place = { x: isWall(PLACES[this.state.zone], { x, y: 4 }) ? 6 : x, y: 4 };
    this.state.walkers.set(seat, Walker.create({ id, name, gems, ...place, hasPurse: Boolean(transferredFrom) }));
    if (!transferredFrom) ctx.storageOf(id, "purse").read(seat, "gems");
    if (this.state.walkers.size === 1) this.ghostTimer = ctx.every(GHOST_MS / PLACES[this.state.zone].danger, "haunt");
    this.settle(ctx);
  }

  answer(ctx: Context<Types>, request: number, { entries, error }: Outcome): void {
    const walker = this.state.walkers.get(request);
    if (!walker) return;
    if (error) ctx.kick(request, "your gems cannot be read now");
    walker.hasPurse = !error;
    walker.gems = Number(entries[0]?.data ?? 0);
    this.settle(ctx);
  }

  leave(ctx: Context<Types>, seat: Seat): void {
    this.state.walkers.delete(seat);
    // An empty zone sleeps.
    if (this.state.walkers.size === 0) clearInterval(this.ghostTimer);
    this.settle(ctx);
  }

  message(ctx: Context<Types>, from: Seat, { heading }: Types["input"]): void {
    const walker = this.state.walkers.get(from);
    if (!walker) return;
    walker.heading = heading;
    walker.tapped = heading ?? walker.tapped;
    if (!walker.isWalking) this.step(ctx, from);
  }

  /** The zone times the steps, so sending more inputs makes nobody faster. */
  step(ctx: Context<Types>, seat: Seat): void {
    const walker = this.state.walkers.get(seat);
    if (!walker) return;
    const way = walker.heading ?? walker.tapped;
    walker.tapped = undefined;
    walker.isWalking = way !== undefined;
    if (!way) return;
    ctx.after(WALK_MS, "step", seat);
    const [place, to] = [PLACES[this.state.zone], beside(walker, way)];
    if (!walker.hasPurse || isWall(place, to)) return;
    if (to.x < 0 || to.x >= WIDTH) {
      const luggage: Luggage = { gems: walker.gems, x: (to.x + WIDTH) % WIDTH };
      ctx.mail.transfer(IGNORED, seat, `${this.world}/${place.exits[way]}`, luggage);
    } else {
      Object.assign(walker, to);
      this.settle(ctx);
    }
  }

  /** The ghost goes through walls, after those who have gems. */
  haunt(ctx: Context<Types>): void {
    const rich = [...this.state.walkers.values()].filter(({ gems }) => gems > 0);
    if (rich.length > 0) this.state.ghost = beside(this.state.ghost, towards(this.state.ghost, rich));
    this.settle(ctx);
  }

  /** Does what comes of where everybody stands. */
  private settle(ctx: Context<Types>): void {
    for (const walker of this.state.walkers.values()) {
      if (!walker.hasPurse) continue;
      const [before, left] = [walker.gems, this.state.gems.filter((gem) => distance(gem, walker) > 0)];
      walker.gems += (this.state.gems.length - left.length) * PLACES[this.state.zone].danger;
      this.state.gems = left;
      if (walker.gems > 0 && distance(this.state.ghost, walker) === 0) {
        walker.gems = Math.floor(walker.gems / 2);
        ctx.send("everyone", { news: `The ghost took half of ${walker.name}'s gems` });
        this.state.ghost = this.somewhere(ctx);
      }
      if (walker.gems !== before) ctx.storageOf(walker.id, "purse").write(IGNORED, "gems", walker.gems);
    }
    while (this.state.gems.length < GEMS) this.state.gems.push(this.somewhere(ctx));
  }

  private somewhere(ctx: Context<Types>): Tile {
    const place = PLACES[this.state.zone];
    const tile = { x: ctx.random.below(WIDTH), y: ctx.random.below(place.rows.length) };
    const isTaken = [...this.state.walkers.values()].some((walker) => distance(walker, tile) === 0);
    return isWall(place, tile) || isTaken ? this.somewhere(ctx) : tile;
  }
}
