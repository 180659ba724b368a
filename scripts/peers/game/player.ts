// A player's socket, on either server. It counts what arrives; only a player that `decodes` keeps a copy of the state.

import { once } from "node:events";
import type { Socket } from "node:net";
import WebSocket from "ws";

/** A row as it travels: positions in sixteenths, angles in 256ths of a turn. */
export interface Row {
  x: number;
  y: number;
  hp: number;
  angle?: number;
  name?: string;
  mark?: number;
}

export interface Seating {
  url: string;
  module: string;
  params: object | undefined;
  /** The match of the players before this one. The first creates it. */
  match: string | undefined;
  decodes: boolean;
}

export abstract class Player {
  socket!: WebSocket;
  tcp!: Socket;
  match = "";
  /** Frames that carried state. */
  frames = 0;
  onFrame: (() => void) | undefined;
  /** How much faster than usual the server wants steps to be made. */
  pace = 1;

  abstract join(seating: Seating): Promise<void>;
  abstract send(input: number[]): void;
  /** Sends the controls of one step: the same three numbers. */
  abstract step(input: number[]): void;
  abstract keys(table: string): number[];
  abstract row(table: string, key: number): Row | undefined;
  protected abstract receive(message: Buffer, binary: boolean): void;

  /** All that TCP has delivered: WebSocket headers, pings and other messages too. */
  get bytes(): number {
    return this.tcp.bytesRead;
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

  protected countFrame(): void {
    this.frames++;
    this.onFrame?.();
  }
}

export async function post(url: string, body: object): Promise<Record<string, string>> {
  const answer = await fetch(url, { method: "POST", headers: { "content-type": "application/json" }, body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(`${url}: ${answer.status} ${await answer.text()}`);
  return answer.json();
}
