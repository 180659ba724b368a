// One zone of a world. Zones may run on different nodes; players walk from one to the next, and keep their gems between visits.

import type { Context, Manifest, Match, Outcome, Player, Seat, Setup } from "rookery";
import type { Types, Walker } from "./shared/types.ts";
import { beside, DIRECTIONS, distance, isWall, PLACES, type Tile, towards, WALK_MS, WIDTH } from "./shared/world.ts";

// Change these while you play.
const GEMS = 4;
const GHOST_MS = 900;

const GHOST_TIMER = 1;
/** The number of requests whose answers do not matter. A purse is read under its player's seat. */
const IGNORED = 0;

/** What a player takes to the next zone. */
interface Luggage {
  gems: number;
  x: number;
}

export default class Zone implements Match<Types> {
  static manifest: Manifest = { name: "template-game", maxPlayers: 32, quickPlay: false, durability: "stored" };

  world = "";
  zone = "meadow";
  visitors = new Map<Seat, { id: string; walker: Walker; walkedMs: number; hasPurse: boolean }>();
  gems: Tile[] = [];
  ghost: Tile = { x: 1, y: 1 };

  start(_ctx: Context<Types>, { name }: Setup): void {
    if (name?.includes("/")) [this.world, this.zone] = name.split("/");
  }

  join(ctx: Context<Types>, { seat, id, name, transferredFrom }: Player, data: unknown): void {
    // Only another zone is believed: a client can pass anything.
    const { gems, x } = transferredFrom ? (data as Luggage) : { gems: 0, x: 5 + (seat % 3) };
    const walker = { seat, name, gems, x: isWall(PLACES[this.zone], { x, y: 4 }) ? 6 : x, y: 4 };
    this.visitors.set(seat, { id, walker, walkedMs: 0, hasPurse: Boolean(transferredFrom) });
    if (!transferredFrom) ctx.storageOf(id, "purse").read(seat, "gems");
    if (this.visitors.size === 1) ctx.setTimer(GHOST_TIMER, GHOST_MS);
    this.settle(ctx);
  }

  answer(ctx: Context<Types>, request: number, { entries, error }: Outcome): void {
    const visitor = this.visitors.get(request);
    if (!visitor) return;
    if (error) ctx.kick(request, "your gems cannot be read now");
    visitor.hasPurse = !error;
    visitor.walker.gems = Number(entries[0]?.data ?? 0);
    this.settle(ctx);
  }

  leave(ctx: Context<Types>, seat: Seat): void {
    this.visitors.delete(seat);
    this.settle(ctx);
  }

  message(ctx: Context<Types>, from: Seat, input: Types["input"]): void {
    const visitor = this.visitors.get(from);
    if (!visitor?.hasPurse || !Object.keys(DIRECTIONS).includes(input?.walk) || visitor.walkedMs > ctx.nowMs) return;
    visitor.walkedMs = Math.max(visitor.walkedMs, ctx.nowMs - 3 * WALK_MS) + WALK_MS;
    const [place, to] = [PLACES[this.zone], beside(visitor.walker, input.walk)];
    if (to.x < 0 || to.x >= WIDTH) {
      const luggage: Luggage = { gems: visitor.walker.gems, x: (to.x + WIDTH) % WIDTH };
      ctx.mail.transfer(IGNORED, from, `${this.world}/${place.exits[input.walk]}`, luggage);
    } else if (!isWall(place, to)) {
      Object.assign(visitor.walker, to);
      this.settle(ctx);
    }
  }

  /** The ghost goes through walls, after those who have gems. An empty zone sleeps. */
  timer(ctx: Context<Types>): void {
    const rich = this.walkers().filter(({ gems }) => gems > 0);
    if (rich.length > 0) this.ghost = beside(this.ghost, towards(this.ghost, rich));
    if (this.visitors.size > 0) ctx.setTimer(GHOST_TIMER, GHOST_MS / PLACES[this.zone].danger);
    this.settle(ctx);
  }

  /** Does what comes of where everybody stands, and shows it. */
  private settle(ctx: Context<Types>): void {
    for (const { id, walker, hasPurse } of this.visitors.values()) {
      if (!hasPurse) continue;
      const [before, left] = [walker.gems, this.gems.filter((gem) => distance(gem, walker) > 0)];
      walker.gems += (this.gems.length - left.length) * PLACES[this.zone].danger;
      this.gems = left;
      if (walker.gems > 0 && distance(this.ghost, walker) === 0) {
        walker.gems = Math.floor(walker.gems / 2);
        ctx.send("everyone", { news: `The ghost took half of ${walker.name}'s gems` });
        this.ghost = this.somewhere(ctx);
      }
      if (walker.gems !== before) ctx.storageOf(id, "purse").write(IGNORED, "gems", walker.gems);
    }
    while (this.gems.length < GEMS) this.gems.push(this.somewhere(ctx));
    ctx.publish("view", { zone: this.zone, walkers: this.walkers(), gems: this.gems, ghost: this.ghost });
  }

  private somewhere(ctx: Context<Types>): Tile {
    const place = PLACES[this.zone];
    const tile = { x: ctx.random.below(WIDTH), y: ctx.random.below(place.rows.length) };
    return isWall(place, tile) || this.walkers().some((walker) => distance(walker, tile) === 0) ? this.somewhere(ctx) : tile;
  }

  private walkers(): Walker[] {
    return [...this.visitors.values()].map(({ walker }) => walker);
  }
}
