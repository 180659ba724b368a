// A player's socket, on either server. It counts what arrives; only a player that `decodes` keeps a copy of the state.

import { once } from "node:events";
import type { Socket } from "node:net";
import WebSocket from "ws";

/** A row in wire units: positions in sixteenths, angles in 256ths of a turn. */
export interface Row {
  x: number;
  y: number;
  hp: number;
  angle?: number;
  name?: string;
  mark?: number;
}

/** Rows by their keys, with numbers in the game's units. */
export type Rows = Map<number, Record<string, unknown>>;

const BINARY_FRAME = 0x82;
const MASKED = 0x80;
const SHORT_FRAME_MAX = 125;
const MASK = [0x5a, 0xc3, 0x17, 0x8e];

export interface Seating {
  url: string;
  module: string;
  params: object | undefined;
  /** The id of the match to join. `undefined` for the first player, who creates it. */
  match: string | undefined;
  /** The player's place in the order of joining, from 1. */
  number: number;
  decodes: boolean;
}

export abstract class Player {
  socket!: WebSocket;
  tcp!: Socket;
  match = "";
  seat = 0;
  /** The number of inputs sent. `inputsShown` is how many of them the last frame reflects, which Colyseus' patches do not report. */
  inputs = 0;
  inputsShown: number | undefined;
  /** How far the player's display lags behind the last frame. */
  behindMs = 0;
  /** The number of received frames that carried state. */
  frames = 0;
  /** The number of received frames that showed a new tick. */
  ticks = 0;
  onFrame: (() => void) | undefined;
  /** The input rate that the server asks for, as a multiple of the normal rate. */
  pace = 1;

  abstract join(seating: Seating): Promise<void>;
  abstract send(input: number[]): void;
  /** Sends the controls of one step. `asBytes` encodes them for Colyseus. */
  abstract step(controls: object, asBytes: () => number[]): void;
  abstract keys(table: string): number[];
  abstract row(table: string, key: number): Row | undefined;
  /** Returns the decoded rows of one of a template's tables. The root is the table "", with the key 0. */
  abstract rows(table: string): Rows;
  protected abstract receive(message: Buffer, binary: boolean): void;

  /** The number of bytes received over TCP, including WebSocket headers, pings and other messages. */
  get bytes(): number {
    return this.tcp.bytesRead;
  }

  get bytesUp(): number {
    return this.tcp.bytesWritten;
  }

  /** Sends a binary message. A short one is framed here, which costs less than in `ws`. */
  protected transmit(head: number[], payload: ArrayLike<number>): void {
    const length = head.length + payload.length;
    const frame = Buffer.allocUnsafe(6 + length);
    frame.set(head, 6);
    frame.set(payload, 6 + head.length);
    if (length > SHORT_FRAME_MAX) {
      this.socket.send(frame.subarray(6));
      return;
    }
    frame[0] = BINARY_FRAME;
    frame[1] = MASKED | length;
    frame.set(MASK, 2);
    for (let at = 0; at < length; at++) frame[6 + at] ^= MASK[at & 3];
    this.tcp.write(frame);
  }

  protected async connect(url: string): Promise<void> {
    const socket = new WebSocket(url.replace(/^http/, "ws"), { perMessageDeflate: false, skipUTF8Validation: true });
    // A socket that the player has left counts no more.
    this.socket?.removeAllListeners("message").removeAllListeners("close");
    this.socket = socket;
    this.socket.on("upgrade", (response) => {
      this.tcp = response.socket;
    });
    this.socket.on("message", (message: Buffer, binary: boolean) => this.receive(message, binary));
    this.socket.on("close", (code: number, reason: Buffer) => {
      throw new Error(`the server closed a socket: ${code} ${reason}`);
    });
    await once(this.socket, "open");
  }

  protected countFrame(isTick: boolean): void {
    this.frames++;
    if (isTick) this.ticks++;
    this.onFrame?.();
  }
}

export async function post(url: string, body: object): Promise<Record<string, string>> {
  const answer = await fetch(url, { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(`${url}: ${answer.status} ${await answer.text()}`);
  return answer.json();
}
