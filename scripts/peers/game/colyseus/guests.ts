// The games of tests/guests on Colyseus, with the rules that Rookery's scripts import, set up to cost as little as it can:
//
// - Positions are 16-bit integers in sixteenths and angles have 8 bits, as in Rookery. `t.quantized` sends the same bytes, but converts twice.
// - The rules run on plain objects, and each tick copies the results into the schema.
// - A tick sends its patch at once, so a room has one timer and a patch does not wait.
// - Inputs are bytes. `defineInput` would add acknowledgements and the server's time, which Rookery's frames have, at 8 bytes a patch.

import { type Client, Room } from "@colyseus/core";
import { type SchemaType, StateView, schema, t } from "@colyseus/schema";
import { type Params, TAU, World } from "../../../../tests/guests/swarm/rules.ts";
import { type Body, newcomer, PLAYER_KEYS, steer, tick, wanderers } from "../../../../tests/guests/wanderers/rules.ts";
import { Grid, Sight } from "./neighbours.ts";

const BodyRow = schema({ x: t.uint16(), y: t.uint16(), hp: t.uint8(), mark: t.uint8() }, "BodyRow");
const EntityRow = schema({ name: t.string(), x: t.uint16(), y: t.uint16(), angle: t.uint8(), hp: t.uint8(), mark: t.uint8() }, "EntityRow");
const Bodies = schema({ bodies: t.map(BodyRow) }, "Bodies");
const All = schema({ all: t.map(EntityRow) }, "All");
const Nearby = schema({ nearby: t.map(EntityRow).view() }, "Nearby");

/** A room that numbers its players from 1, as Rookery does. */
abstract class Game extends Room {
  seats = 0;

  abstract seat(client: Client, seat: number): void;
  abstract input(seat: number, input: Uint8Array): void;
  abstract tick(): void;

  run(): void {
    this.onMessageBytes(0, (client: Client, input: Uint8Array) => this.input(client.userData, input));
    this.setTimestep(() => {
      this.tick();
      this.broadcastPatch();
    }, 50);
    this.patchRate = null;
  }

  onJoin(client: Client): void {
    client.userData = ++this.seats;
    this.seat(client, this.seats);
  }
}

export class Wanderers extends Game {
  bodies: Body[] = [];
  rows: SchemaType<typeof BodyRow>[] = [];
  players: Body[] = [];

  onCreate(): void {
    this.state = new Bodies();
    for (const [key, body] of wanderers().entries()) this.add(key, body);
    this.run();
  }

  add(key: number, body: Body): void {
    const row = new BodyRow();
    this.bodies.push(body);
    this.rows.push(row);
    this.state.bodies.set(String(key), row);
  }

  seat(_client: Client, seat: number): void {
    this.players.push(newcomer());
    this.add(PLAYER_KEYS + seat, this.players[seat - 1]);
  }

  input(seat: number, input: Uint8Array): void {
    steer(this.players[seat - 1], input);
  }

  tick(): void {
    tick(this.bodies, this.players);
    for (let index = 0; index < this.rows.length; index++) {
      const body = this.bodies[index];
      const row = this.rows[index];
      row.x = Math.round(body.x * 16);
      row.y = Math.round(body.y * 16);
      row.hp = body.hp;
      if (body.mark) row.mark = body.mark;
    }
  }
}

export class Swarm extends Game {
  world!: World;
  grid: Grid | undefined;
  rows: SchemaType<typeof EntityRow>[] = [];
  sights: Sight[] = [];

  onCreate(params: Params): void {
    this.world = new World(params);
    this.state = params.near ? new Nearby() : new All();
    if (params.near) this.grid = new Grid(this.world.entities);
    for (const { name } of this.world.entities) {
      const row = new EntityRow({ name });
      (this.state.nearby ?? this.state.all).set(String(this.rows.push(row)), row);
    }
    this.copy(1);
    this.run();
  }

  seat(client: Client, seat: number): void {
    if (!this.grid) return;
    const view = new StateView();
    client.view = view;
    const enter = (index: number): unknown => view.add(this.rows[index]);
    const leave = (index: number): unknown => view.remove(this.rows[index]);
    this.sights.push(new Sight(this.grid, seat - 1, enter, leave));
  }

  input(seat: number, input: Uint8Array): void {
    this.world.input(seat, input);
  }

  tick(): void {
    this.world.tick();
    this.copy(this.world.params.every);
    this.grid?.sort();
    for (const sight of this.sights) sight.look();
  }

  copy(every: number): void {
    for (let index = 0; index < this.rows.length; index += every) {
      const entity = this.world.entities[index];
      const row = this.rows[index];
      row.x = Math.round(entity.x * 16);
      row.y = Math.round(entity.y * 16);
      row.angle = Math.round(entity.angle * (256 / TAU)) & 255;
      row.hp = entity.hp;
      if (entity.mark) row.mark = entity.mark;
    }
  }
}
