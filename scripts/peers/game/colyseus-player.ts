// A benchmark player for a Colyseus server. It sends what the client `@colyseus/sdk` sends, and decodes with the same library.

import { type Decoder, decode, Reflection } from "@colyseus/schema";
import { SCALES } from "./colyseus/wire.ts";
import { Player, post, type Row, type Rows, type Seating } from "./player.ts";

const JOIN_ROOM = 10;
const ROOM_DATA = 13;
const ROOM_STATE = 14;
const ROOM_STATE_PATCH = 15;
const ROOM_DATA_BYTES = 17;

export class ColyseusPlayer extends Player {
  decodes = false;
  decoder: Decoder | undefined;
  seated = Promise.withResolvers<void>();

  async join({ url, module, params, match, number, decodes }: Seating): Promise<void> {
    this.decodes = decodes;
    this.seat = number;
    const seat = await (match ? post(`${url}/matchmake/joinById/${match}`, {}) : post(`${url}/matchmake/create/${module}`, params ?? {}));
    this.match = seat.roomId;
    await this.connect(`${url}/${seat.processId}/${seat.roomId}?sessionId=${seat.sessionId}`);
    await this.seated.promise;
  }

  send(input: number[]): void {
    this.inputs++;
    this.transmit([ROOM_DATA_BYTES, 0], input);
  }

  step(_controls: object, asBytes: () => number[]): void {
    this.send(asBytes());
  }

  keys(table: string): number[] {
    return Array.from(this.decoder?.state[table]?.keys() ?? [], Number);
  }

  row(table: string, key: number): Row | undefined {
    return this.decoder?.state[table]?.get(String(key));
  }

  rows(table: string): Rows {
    const { state } = this.decoder as Decoder;
    const rows: Rows = new Map();
    if (!table) return rows.set(0, state);
    const scales = Object.entries(SCALES[table as keyof typeof SCALES]);
    for (const [key, words] of state[table] ?? []) {
      const row: Record<string, unknown> = {};
      for (const [field, scale] of scales) row[field] = scale === 1 ? words[field] : words[field] / scale;
      rows.set(Number(key), row);
    }
    return rows;
  }

  protected receive(message: Buffer): void {
    const at = { offset: 1 };
    if (message[0] === JOIN_ROOM) {
      // A token and the serializer's name stand before the schema, each after its length.
      at.offset += 1 + message[at.offset];
      at.offset += 1 + message[at.offset];
      const length = decode.number(message, at);
      if (this.decodes) this.decoder = Reflection.decode(message.subarray(0, at.offset + length), at);
      this.socket.send(Buffer.from([JOIN_ROOM]));
      this.seated.resolve();
    } else if (message[0] === ROOM_STATE || message[0] === ROOM_STATE_PATCH) {
      this.decoder?.decode(message, at);
      this.countFrame(true);
    } else if (message[0] !== ROOM_DATA) {
      throw new Error(`Colyseus sent ${message}`);
    }
  }
}
