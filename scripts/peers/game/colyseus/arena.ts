// The template `arena` on Colyseus: its bots, a `StateView` for each player, and a history of positions for lag compensation.

import type { Client } from "@colyseus/core";
import { type Schema, StateView, schema, t } from "@colyseus/schema";
import Arena from "../../../../wasm-sdk/typescript/templates/arena/match.ts";
import { act, type Point, STEP_HZ } from "../../../../wasm-sdk/typescript/templates/arena/shared/flying.ts";
import { type Ship, type Shot, SIGHT, State } from "../../../../wasm-sdk/typescript/templates/arena/shared/state.ts";
import type { Controls } from "../../../../wasm-sdk/typescript/templates/arena/shared/types.ts";
import { Mirror, type Pair, SEATS } from "./mirror.ts";
import { TemplateRoom } from "./template.ts";
import { floatOf, SCALES } from "./wire.ts";

type Input = Controls & { behindMs: number };

const { x: PLACE, angle: ANGLE } = SCALES.ships;
/** How many ticks of position history are kept for lag compensation: half a second. */
const KEPT = 16;
/** The tag of a field that only the ship's pilot gets. */
const OWN = 1;
/**
 * The squared distances at which a row becomes visible and invisible. As in Rookery, it appears at the sight radius and disappears at 1.1
 * times that.
 */
const [ENTERS, LEAVES] = [SIGHT ** 2, (1.1 * SIGHT) ** 2];

const ShipRow = schema(
  {
    x: t.uint16(),
    y: t.uint16(),
    vx: t.int16(),
    vy: t.int16(),
    angle: t.uint16(),
    reload: t.uint8(),
    fired: t.uint16(),
    hp: t.uint8(),
    isShielded: t.boolean(),
    charges: t.uint8().view(OWN),
    mark: t.uint8(),
  },
  "ShipRow",
);
const PilotRow = schema({ name: t.string(), score: t.uint32() }, "PilotRow");
const OrbRow = schema({ x: t.uint16(), y: t.uint16() }, "OrbRow");
const ShotRow = schema({ x: t.uint16(), y: t.uint16(), angle: t.uint16(), length: t.uint16(), by: t.uint8(), hit: t.uint8() }, "ShotRow");
const ArenaState = schema(
  { pilots: t.map(PilotRow), ships: t.map(ShipRow).view(), orbs: t.map(OrbRow).view(), shots: t.map(ShotRow).view() },
  "ArenaState",
);

const roundAngle = (angle: number): number => (Math.round(angle * ANGLE) & 1023) / ANGLE;
const below = (limit: number): number => Math.floor(Math.random() * limit);

Object.assign(State, {
  stepRows(state: Arena["state"], _act: unknown, controls: Controls, seat: number): Shot | undefined {
    const shot = act(state, controls, seat);
    const ship = state.ships.get(seat) as Ship;
    ship.angle = roundAngle(ship.angle);
    if (!shot) return undefined;
    shot.x = Math.round(shot.x);
    shot.y = Math.round(shot.y);
    shot.angle = roundAngle(shot.angle);
    return shot;
  },
});

export class ArenaRoom extends TemplateRoom<Input> {
  hz = STEP_HZ;
  logic = new Arena();
  state = new ArenaState();
  pilots = new Mirror(this.state.pilots, ({ name }: { name: string; score: number }) => new PilotRow({ name }));
  ships = new Mirror(this.state.ships, (_: Ship) => new ShipRow());
  orbs = new Mirror(this.state.orbs, ({ x, y }: Point) => new OrbRow({ x, y }));
  shots = new Mirror(
    this.state.shots,
    ({ x, y, angle, length, by, hit }: Shot) => new ShotRow({ x, y, angle: Math.round(angle * ANGLE), length, by, hit }),
  );
  ticks = 0;
  /** Each seat's ship, with the tick of its launch and a ring buffer of its past positions. */
  trails: { ship: Ship; since: number; places: Float32Array }[] = [];
  /** The display lag of the player whose input is being applied, for lag compensation. It is 0 for the bots. */
  behindMs = 0;
  /** The position of each player's ship, as pairs of x and y. Visibility is measured from there. */
  eyes = new Float64Array(2 * SEATS);

  onCreate(): void {
    Object.assign(this.ctx, {
      random: { below, pick: <Item>(items: Item[]): Item => items[below(items.length)] },
      addBot: (): number => SEATS - this.logic.bots.size,
      asSeen: (_table: string, seat: number): Point | undefined => this.asSeen(seat),
    });
    super.onCreate();
  }

  onJoin(client: Client): void {
    client.view = new StateView();
    super.onJoin(client);
  }

  read(input: Uint8Array): Input | undefined {
    const x = floatOf(input, 0);
    const y = floatOf(input, 1);
    const aim = floatOf(input, 2);
    const fits = input.length === 15 && Math.abs(x) <= 1 && Math.abs(y) <= 1 && Number.isFinite(aim);
    return fits ? { type: "fly", x, y, aim, fire: input[1] > 0, behindMs: input[14] } : undefined;
  }

  step(seat: number, input: Input): void {
    this.behindMs = input.behindMs;
    super.step(seat, input);
    this.behindMs = 0;
  }

  copy(): void {
    const { pilots, ships, orbs, shots } = this.logic.state;
    this.ticks++;
    for (const { plain, row } of this.pilots.follow(pilots)) row.score = plain.score;
    for (const { key, plain, row } of this.ships.follow(ships)) {
      row.x = Math.round(plain.x * PLACE);
      row.y = Math.round(plain.y * PLACE);
      row.vx = Math.round(plain.vx * PLACE);
      row.vy = Math.round(plain.vy * PLACE);
      row.angle = Math.round(plain.angle * ANGLE);
      row.reload = plain.reload;
      row.fired = plain.fired;
      row.hp = plain.hp;
      row.isShielded = plain.isShielded;
      this.remember(key, plain);
      if (key > this.seats.length) continue;
      const { client, mark } = this.seats[key - 1];
      row.charges = plain.charges;
      row.mark = mark;
      if (this.trails[key].since === this.ticks) client.view?.add(row, OWN);
      this.eyes[2 * key - 2] = plain.x;
      this.eyes[2 * key - 1] = plain.y;
    }
    this.show(this.ships.pairs);
    this.show(this.orbs.follow(orbs));
    this.show(this.shots.follow(shots));
  }

  /**
   * Adds rows to and removes them from each player's view, by distance. It checks all pairs: a player sees a third of the arena, so a grid
   * would save little.
   */
  private show(pairs: Pair<Point, Schema>[]): void {
    const { eyes, seats } = this;
    for (const { plain, row, viewers } of pairs) {
      const { x, y } = plain;
      for (let index = 0; index < seats.length; index++) {
        const dx = eyes[2 * index] - x;
        const dy = eyes[2 * index + 1] - y;
        const sees = viewers[index] === 1;
        if (sees ? dx * dx + dy * dy <= LEAVES : dx * dx + dy * dy > ENTERS) continue;
        viewers[index] ^= 1;
        if (sees) seats[index].client.view?.remove(row);
        else seats[index].client.view?.add(row);
      }
    }
  }

  private remember(seat: number, ship: Ship): void {
    if (this.trails[seat]?.ship !== ship) this.trails[seat] = { ship, since: this.ticks, places: new Float32Array(2 * KEPT) };
    const { places } = this.trails[seat];
    places[2 * (this.ticks % KEPT)] = ship.x;
    places[2 * (this.ticks % KEPT) + 1] = ship.y;
  }

  private asSeen(seat: number): Point | undefined {
    const ship = this.logic.state.ships.get(seat);
    if (this.behindMs === 0) return ship;
    const trail = this.trails[seat];
    const tick = this.ticks - (this.behindMs * STEP_HZ) / 1000;
    if (!trail || trail.ship !== ship || tick < trail.since) return undefined;
    const { places } = trail;
    const from = 2 * (Math.floor(tick) % KEPT);
    const to = (from + 2) % (2 * KEPT);
    const share = tick - Math.floor(tick);
    return { x: places[from] + (places[to] - places[from]) * share, y: places[from + 1] + (places[to + 1] - places[from + 1]) * share };
  }
}
