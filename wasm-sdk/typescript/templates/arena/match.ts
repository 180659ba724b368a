// An arena of ships, orbs and beams. The match changes `this.state`, and the node sends each player the part that they may see.

import type { Context, Gates, Manifest, Match, Player, Seat } from "rookery";
import { autopilot, chooseFoe } from "./shared/autopilot.ts";
import {
  act,
  CELL,
  CELLS,
  CHARGES_MAX,
  cellAt,
  distance,
  FOR_MODDERS,
  type Point,
  SIZE,
  STEP_HZ,
  targetsOf,
  trace,
} from "./shared/flying.ts";
import { FULL_HP, Ship, type Shot, State } from "./shared/state.ts";
import { type Controls, Inputs, type Types } from "./shared/types.ts";

// Change these while you play.
export const BOTS = 30;
export const DAMAGE = 20;
export const WRECK_MS = 2000;

/** The distance from which a ship picks up an orb. Orbs are at least this far from their cell's edges, so a ship checks only its cell. */
const REACH = 45;
const SHOT_MS = 200;
const NAMES = ["Vega", "Lyra", "Orion", "Nova", "Rigel", "Mira", "Altair", "Draco", "Sirius", "Atlas"];

/** Lets anyone watch and replay a match, from any pilot's view. Without these gates nobody may. */
export const gates = {
  watch: () => ({ seats: "all" }),
  replay: () => ({ seats: "all" }),
} satisfies Gates;

export default class Arena implements Match<Types> {
  static manifest: Manifest = {
    name: "template-game",
    tickHz: STEP_HZ,
    // Each ship makes one step in each tick, however unevenly its inputs arrive. Sending more of them makes nobody faster.
    pace: true,
    maxPlayers: 64,
    // Watchers see the match this much later, so that they are of little use as scouts.
    watchDelayMs: 2000,
    comeBack: true,
    joinsAwait: "start",
    failingPlayers: "remove",
    extra: { "for-modders": FOR_MODDERS },
  };
  static schema = State;
  static inputs = Inputs;

  state = State.create();
  // The other fields stay on the server.
  /** Maps each bot's seat to the seat of the foe that it attacks. */
  bots = new Map<Seat, Seat>();

  start(ctx: Context<Types>): void {
    for (let cell = 0; cell < CELLS * CELLS; cell++) this.growOrb(ctx, cell);
  }

  join(ctx: Context<Types>, { seat, name }: Pick<Player, "seat" | "name">): void {
    this.state.pilots.set(seat, { name, score: 0 });
    this.launch(ctx, seat);
  }

  leave(_ctx: Context<Types>, seat: Seat): void {
    for (const bySeat of [this.state.pilots, this.state.ships, this.bots]) bySeat.delete(seat);
  }

  message(ctx: Context<Types>, from: Seat, input: Controls): void {
    this.step(ctx, from, input);
  }

  tick(ctx: Context<Types>): void {
    const { ships, orbs, shots } = this.state;
    for (const [key, { firedMs }] of shots) if (ctx.nowMs > firedMs + SHOT_MS) shots.delete(key);
    this.countBots(ctx);
    for (let tries = 0; tries < 2; tries++) this.growOrb(ctx, ctx.random.below(CELLS * CELLS));
    // Choosing looks at every ship, so only one bot in a tick does it.
    const thinker = ctx.random.pick([...this.bots.keys()]);
    if (thinker) this.bots.set(thinker, chooseFoe(thinker, ships));
    for (const [seat, foe] of this.bots) {
      const ship = ships.get(seat);
      if (ship) this.step(ctx, seat, autopilot(ship, ships.get(foe), orbs));
    }
  }

  /** Spawns a new ship for a seat at a random position. A player's ship is shielded until it fires. */
  launch(ctx: Context<Types>, seat: Seat): void {
    const { pilots, ships } = this.state;
    if (!pilots.has(seat)) return;
    const [x, y] = [CELL + ctx.random.below(SIZE - 2 * CELL), CELL + ctx.random.below(SIZE - 2 * CELL)];
    const fired = ships.get(seat)?.fired;
    // Deleting makes it a new row: no client blends it from the wreck, and `ctx.asSeen` does not find it there.
    ships.delete(seat);
    ships.set(seat, Ship.create({ x, y, fired, isShielded: !this.bots.has(seat) }));
  }

  private step(ctx: Context<Types>, seat: Seat, controls: Controls): void {
    const ship = this.state.ships.get(seat);
    if (!ship?.hp) return;
    // This acts and then rounds to the schema, as the client's prediction does.
    const shot = State.stepRows(this.state, act, controls, seat);
    if (shot) this.shoot(ctx, ship, shot);
    const cell = cellAt(ship);
    const orb = this.state.orbs.get(cell);
    if (!orb || distance(ship, orb) > REACH) return;
    this.state.orbs.delete(cell);
    ship.charges = Math.min(ship.charges + 1, CHARGES_MAX);
    ship.hp = Math.min(ship.hp + 5, FULL_HP);
  }

  private shoot(ctx: Context<Types>, ship: Ship, shot: Shot): void {
    // Lag compensation: the beam meets the others where the shooter's screen showed them.
    const targets: [Seat, Point][] = [];
    for (const [seat] of targetsOf(shot.by, this.state.ships)) {
      const seen = ctx.asSeen("ships", seat);
      if (seen) targets.push([seat, seen]);
    }
    Object.assign(shot, trace(shot, targets), { firedMs: ctx.nowMs });
    if (shot.hit) this.hurt(ctx, shot.hit, shot.by, ship.charges > 0 ? 2 * DAMAGE : DAMAGE);
    ship.charges = Math.max(0, ship.charges - 1);
    ship.isShielded = false;
  }

  private hurt(ctx: Context<Types>, seat: Seat, by: Seat, damage: number): void {
    const { ships, pilots } = this.state;
    const [ship, victim, shooter] = [ships.get(seat), pilots.get(seat), pilots.get(by)];
    if (!ship || !victim || !shooter) return;
    ship.hp = Math.max(0, ship.hp - damage);
    shooter.score += ship.hp > 0 ? 10 : 100;
    if (ship.hp > 0) return;
    victim.score = Math.floor(victim.score / 2);
    ctx.send([seat, by], { news: `${shooter.name} shot down ${victim.name}` });
    ctx.after(WRECK_MS, "launch", seat);
  }

  private growOrb(ctx: Context<Types>, cell: number): void {
    if (this.state.orbs.has(cell)) return;
    const within = (index: number): number => index * CELL + REACH + ctx.random.below(CELL - 2 * REACH);
    this.state.orbs.set(cell, { x: within(cell % CELLS), y: within(Math.floor(cell / CELLS)) });
  }

  /** Adds or removes one bot, if there are too few or too many. */
  private countBots(ctx: Context<Types>): void {
    if (this.bots.size > BOTS) ctx.kick([...this.bots.keys()][0], "too many bots");
    if (this.bots.size >= BOTS) return;
    const name = `${NAMES[this.bots.size % NAMES.length]} ${Math.floor(this.bots.size / NAMES.length) + 1}`;
    const seat = ctx.addBot(name);
    if (seat === undefined) return;
    this.bots.set(seat, 0);
    this.join(ctx, { seat, name });
  }
}
