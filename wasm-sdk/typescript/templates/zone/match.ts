// One zone of a world. A hero's bag travels in the transfer, is written in `leave`, and is loaded by the gate `enter`.
// That is enough to ensure that no item is duplicated or lost, whichever node fails.

import type { Context, Gates, Manifest, Match, Outcome, Player, Seat, Setup } from "rookery";
import { type Offer, State, type Thing, Walker } from "./shared/state.ts";
import { Inputs, type Types } from "./shared/types.ts";
import type { Direction, Kind, Tile } from "./shared/world.ts";
import { beside, COUNTER, distance, FIRST_GOLD, isWall, PRICES, placeOf, ROAD, SIGHT, STEP_MS, towards, WIDTH } from "./shared/world.ts";

// Change this while you play.
const GEMS = 4;

const BAG_MAX = 8;
const PARTY_MS = 30_000;
/** The request number for requests whose answers do not matter. A transfer uses its seat as its request number. */
const IGNORED = 0;

/** A player's saved character: its zone, position and bag. Their gold is kept separately, in a counter. */
interface Hero extends Tile {
  zone: string;
  bag: Thing[];
}

const newcomer = (): Hero => ({ zone: "town", x: 5, y: ROAD, bag: [] });

export const gates = {
  /** The gate that sends a player to where they last left the world. The zone and data that the client asks for are ignored. */
  async enter(ctx) {
    const { id } = ctx.player;
    const stored = await ctx.storageOf(id, "heroes").get<Hero>("hero");
    const hero = stored?.value ?? newcomer();
    if (!stored) ctx.commit.put(id, "heroes", "hero", hero).add(id, "gold", FIRST_GOLD);
    return { zone: hero.zone, data: hero };
  },
} satisfies Gates;

export default class Zone implements Match<Types> {
  static manifest: Manifest = {
    name: "template-game",
    maxPlayers: 100,
    sleepAfterMs: 30_000,
  };
  static schema = State;
  static inputs = Inputs;

  /** The synced state, of which every client in the zone has a live copy. */
  state = State.create({ zone: "town" });
  world = "";
  stepTimer = 0;
  steps = 0;
  beyondUntilMs = 0;

  start(ctx: Context<Types>, { name }: Setup): void {
    if (name?.includes("/")) [this.world, this.state.zone] = name.split("/");
    if (!this.state.zone.startsWith("dungeon-")) return;
    this.state.ghost = this.somewhere(ctx);
    this.spawn(ctx, "crown");
  }

  /**
   * Places an arriving hero in the zone. `data` comes from the gate `enter` or from another zone, never from a client. The manifest's
   * `accepts` refuses transfers from the matches of other games.
   */
  join(ctx: Context<Types>, { seat, id, name }: Player, data: unknown): void {
    const { zone, x, y, bag } = (data as Hero | undefined) ?? newcomer();
    // A hero who was bound for another zone has been turned back.
    const tile = zone === this.state.zone ? { x, y } : { x: WIDTH - 1 - x, y };
    this.state.walkers.set(seat, Walker.create({ id, name, bag, ...tile }));
    if (this.state.walkers.size === 1) this.stepTimer = ctx.every(STEP_MS, "step");
  }

  leave(ctx: Context<Types>, seat: Seat): void {
    const { zone, walkers } = this.state;
    const { id, x, y, bag } = walkers.get(seat) as Walker;
    ctx.storageOf(id, "heroes").write(IGNORED, "hero", { zone, x, y, bag } satisfies Hero);
    walkers.delete(seat);
    // An empty zone has nothing to do.
    if (walkers.size === 0) clearInterval(this.stepTimer);
  }

  message(ctx: Context<Types>, from: Seat, input: Types["input"]): void {
    const walker = this.state.walkers.get(from) as Walker;
    if (input.type === "walk") Object.assign(walker, { heading: input.heading, tapped: input.heading ?? walker.tapped });
    else if (input.type === "drop") this.drop(walker, input.kind, walker);
    else if (input.type === "trade") this.trade(walker, input);
    else if (this.state.zone !== "town") ctx.send(from, { news: "The shop is in the town" });
    else if (input.type === "buy") this.buy(ctx, from, walker);
    else this.sell(ctx, from, walker, input.kind);
  }

  answer(ctx: Context<Types>, request: number, { error, reason }: Outcome): void {
    if (error && request !== IGNORED) ctx.send(request, { news: `The way is closed: ${reason ?? error}` });
  }

  receive(ctx: Context<Types>, _sender: string, beyond: unknown): void {
    this.state.beyond = beyond as State["beyond"];
    this.beyondUntilMs = ctx.nowMs + 3 * STEP_MS;
  }

  /** Advances the zone by one step. A timer of the zone drives the steps, so sending more inputs makes nobody faster. */
  step(ctx: Context<Types>): void {
    const { zone, walkers, ground } = this.state;
    if (zone === "meadow" && ground.filter(({ thing }) => thing.kind === "gem").length < GEMS) this.spawn(ctx, "gem");
    if (++this.steps % 3 === 0) this.haunt(ctx);
    this.showBorder(ctx);
    for (const [seat, walker] of walkers) {
      const way = walker.heading ?? walker.tapped;
      walker.tapped = undefined;
      if (way) this.walk(ctx, seat, walker, way);
    }
  }

  private walk(ctx: Context<Types>, seat: Seat, walker: Walker, way: Direction): void {
    const [place, to] = [placeOf(this.state.zone), beside(walker, way)];
    if (isWall(place, to)) return;
    if (to.x >= 0 && to.x < WIDTH) {
      Object.assign(walker, to);
      const found = this.state.ground.findIndex((lying) => distance(lying, to) === 0);
      if (found >= 0 && walker.bag.length < BAG_MAX) walker.bag.push(this.state.ground.splice(found, 1)[0].thing);
      return;
    }
    walker.heading = undefined;
    const exit = place.exits[way] as string;
    const hero: Hero = { zone: exit === "dungeon" ? this.dungeon(ctx) : exit, x: WIDTH - 1 - walker.x, y: walker.y, bag: walker.bag };
    if (exit === "dungeon" && !has(walker, "sword")) ctx.send(seat, { news: "You need a sword for the dungeon" });
    else ctx.mail.transfer(seat, seat, `${this.world}/${hero.zone}`, hero);
  }

  /** Returns the name of the dungeon zone to enter now. Players who go down in the same half minute get the same one, and meet there. */
  protected dungeon(ctx: Context<Types>): string {
    return `dungeon-${Math.floor(ctx.unixMs / PARTY_MS)}`;
  }

  private drop(walker: Walker, kind: Kind, { x, y }: Tile): void {
    if (has(walker, kind)) this.state.ground.push({ x, y, thing: takeFrom(walker, kind) });
  }

  /** Trades with a player who has the matching offer, if there is one. Both bags change in one call, so a trade is never half done. */
  protected trade(walker: Walker, { give, take }: Offer): boolean {
    walker.offer = undefined;
    if (!has(walker, give)) return false;
    const other = [...this.state.walkers.values()].find((one) => one.offer?.give === take && one.offer.take === give && has(one, take));
    if (!other) {
      walker.offer = { give, take };
      return false;
    }
    other.offer = undefined;
    other.bag.push(takeFrom(walker, give));
    walker.bag.push(takeFrom(other, take));
    return true;
  }

  /**
   * Charges a player for a sword, and hands it over. The code after the `await` runs even if the node has died meanwhile, so nobody pays
   * without getting the sword.
   */
  private async buy(ctx: Context<Types>, seat: Seat, { id }: Walker): Promise<void> {
    const sword: Thing = { kind: "sword", id: crypto.randomUUID() };
    try {
      await ctx.commit().add(id, "gold", -PRICES.sword, { reason: sword.id });
    } catch {
      return ctx.send(seat, { news: `A sword costs ${PRICES.sword} gold` });
    }
    this.handOver(seat, sword);
    ctx.send(seat, { news: "You have bought a sword" });
  }

  private async sell(ctx: Context<Types>, seat: Seat, walker: Walker, kind: Kind): Promise<void> {
    if (!has(walker, kind)) return;
    const thing = takeFrom(walker, kind);
    try {
      await ctx.commit().add(walker.id, "gold", PRICES[kind], { reason: thing.id });
    } catch {
      return this.handOver(seat, thing);
    }
    ctx.send(seat, { news: `You have sold a ${kind} for ${PRICES[kind]} gold` });
  }

  /** Puts an item into a player's bag, or on the counter if the bag is full or the player left while the shop waited. */
  private handOver(seat: Seat, thing: Thing): void {
    const bag = this.state.walkers.get(seat)?.bag;
    if (bag && bag.length < BAG_MAX) bag.push(thing);
    else this.state.ground.push({ ...COUNTER, thing });
  }

  /** Moves the ghost through walls towards whoever has a crown. When it catches them, it hides the crown again. */
  private haunt(ctx: Context<Types>): void {
    const thieves = [...this.state.walkers.values()].filter((walker) => has(walker, "crown"));
    if (!this.state.ghost || thieves.length === 0) return;
    const ghost = beside(this.state.ghost, towards(this.state.ghost, thieves));
    const caught = thieves.find((thief) => distance(thief, ghost) === 0);
    this.state.ghost = ghost;
    if (!caught) return;
    this.drop(caught, "crown", this.somewhere(ctx));
    ctx.send("everyone", { news: `The ghost took ${caught.name}'s crown` });
  }

  /**
   * Tells the neighbouring zone which players stand near its border. It uses lossy mail, which waits for no database, since the next
   * message replaces a lost one.
   */
  private showBorder(ctx: Context<Types>): void {
    const { border } = placeOf(this.state.zone);
    if (!border) return;
    const all = [...this.state.walkers.values()].map(({ name, x, y }) => ({ name, x: x - border.x, y }));
    const near = all.filter(({ x }) => x >= -SIGHT && x < WIDTH + SIGHT);
    if (near.length > 0) ctx.mail.tell(IGNORED, `${this.world}/${border.zone}`, near, { lossy: true });
    if (ctx.nowMs > this.beyondUntilMs) this.state.beyond = [];
  }

  protected spawn(ctx: Context<Types>, kind: Kind): Thing {
    const thing = { kind, id: crypto.randomUUID() };
    this.state.ground.push({ ...this.somewhere(ctx), thing });
    return thing;
  }

  private somewhere(ctx: Context<Types>): Tile {
    const place = placeOf(this.state.zone);
    const tile = { x: 1 + ctx.random.below(WIDTH - 2), y: ctx.random.below(place.rows.length) };
    return isWall(place, tile) ? this.somewhere(ctx) : tile;
  }
}

function has({ bag }: Walker, kind: Kind): boolean {
  return bag.some((thing) => thing.kind === kind);
}

function takeFrom({ bag }: Walker, kind: Kind): Thing {
  const at = bag.findIndex((thing) => thing.kind === kind);
  return bag.splice(at, 1)[0];
}
