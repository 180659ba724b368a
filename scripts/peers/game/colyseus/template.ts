// A room of Colyseus that runs a template's own match.ts on plain objects, set up to cost as little as the rooms of guests.ts.
// Each template's room checks inputs, rounds and copies by hand. Of Rookery's SDK only `create` runs, for a new row.

import { type Client, Room } from "@colyseus/core";

/** The part of a match that a room calls. */
export interface Logic<Controls> {
  start(ctx: never): void;
  join(ctx: never, player: never): void;
  message(ctx: never, seat: number, controls: Controls): void;
  tick(ctx: never): void;
}

interface Seat<Controls> {
  number: number;
  client: Client;
  waiting: { mark: number; controls: Controls }[];
  /** How many steps this seat may still make. It refills with time, so sending more inputs makes nobody faster. */
  credit: number;
  /** The marker byte of this seat's last input, used to measure latency. Players that do not time their inputs send 0. */
  mark: number;
}

export abstract class TemplateRoom<Controls> extends Room {
  abstract readonly hz: number;
  abstract readonly logic: Logic<Controls>;
  readonly seats: Seat<Controls>[] = [];
  readonly ctx = {
    nowMs: 0,
    mark: (): void => {},
    after: (ms: number, method: string, argument: unknown): void => {
      this.clock.setTimeout(() => Reflect.get(this.logic, method).call(this.logic, this.ctx, argument), ms);
    },
    send: (to: "everyone" | number[], data: object): void => {
      if (to === "everyone") this.broadcast(0, data);
      else for (const seat of to) this.seats[seat - 1]?.client.send(0, data);
    },
  };

  /** Decodes an input's controls. Returns `undefined` if they are invalid. */
  abstract read(input: Uint8Array): Controls | undefined;
  /** Copies the match's state into the room's. */
  abstract copy(): void;

  onCreate(): void {
    this.logic.start(this.ctx as never);
    this.copy();
    this.onMessageBytes(0, (client: Client, input: Uint8Array) => {
      const { waiting } = client.userData as Seat<Controls>;
      const controls = this.read(input);
      if (controls && waiting.length < 4 * this.hz) waiting.push({ mark: input[0], controls });
      else client.leave();
    });
    this.setFixedTimestep(() => this.tick(), this.hz);
    this.patchRate = null;
  }

  onJoin(client: Client): void {
    const number = this.seats.length + 1;
    client.userData = { number, client, waiting: [], credit: 0, mark: 0 } satisfies Seat<Controls>;
    this.seats.push(client.userData);
    this.logic.join(this.ctx as never, { seat: number, name: `Guest ${number}` } as never);
  }

  step(seat: number, controls: Controls): void {
    this.logic.message(this.ctx as never, seat, controls);
  }

  private tick(): void {
    const earned = ((this.clock.elapsedTime - this.ctx.nowMs) * this.hz) / 1000;
    this.ctx.nowMs = this.clock.elapsedTime;
    for (const seat of this.seats) {
      for (seat.credit = Math.min(seat.credit + earned, this.hz); seat.credit > -1; seat.credit--) {
        const input = seat.waiting.shift();
        if (!input) break;
        seat.mark = input.mark;
        this.step(seat.number, input.controls);
      }
    }
    this.logic.tick(this.ctx as never);
    this.copy();
    this.broadcastPatch();
  }
}
