// What the client and `/state` know of each other. Either may be a bundle of its own, so `/state` imports only types from the client, and
// scripts/bundle.js must shorten none of these names.

import type { RookeryError } from "./errors.js";
import type { Message } from "./frames.js";
import type { DatagramOffer } from "./protocol.js";
import type { Reason } from "./refusal.js";

/** Makes a session's receiver. `warn` tells the application of an error that belongs to no promise. */
export type MakeReceiver = (errorOf: (why: Reason) => RookeryError, warn: (why: Reason) => void) => FrameReceiver;

export interface FrameReceiver {
  /** A connection begins. Returns what takes all that arrives on it; that function passes messages on to `hear`. */
  connection(write: (frame: Uint8Array) => void, hear: (message: Message) => void): (heard: Message | Uint8Array) => void;
  /** Takes a node's offer of datagrams. Absent where there is no WebTransport. */
  carry?: ((offer: DatagramOffer, host: CarrierHost) => Carrier) | undefined;
}

export type Frame = string | Uint8Array;

/** The way that a session's frames take. With `datagrams`, large frames and bursts still take the socket. */
export type Transport = "websocket" | "datagrams";

/** Stands between a session and its socket, and has datagrams too. */
export interface Carrier {
  send(frame: Frame): void;
  /** Throws if the node has broken the rules. */
  fromSocket(frame: Frame): void;
  /** The socket is about to be closed: what is unconfirmed is written to it, and nothing more is heard. */
  close(): void;
}

export interface CarrierHost {
  /** Whether the socket's messages are text. */
  isText: boolean;
  /** Writes to the socket. */
  write(frame: Frame): void;
  /** Gets the node's frames in order and each once. */
  hear(frame: Frame): void;
  changed(transport: Transport): void;
}

/** An input that the seat takes over. */
export interface SeatInput {
  data: unknown;
  /** The seat gives the input its number, and changes it when an earlier input is refused. */
  n?: number;
  /** Returns the input as a compact frame. The seat uses it only if the input can leave at once. */
  compact?: ((n: number) => Uint8Array) | undefined;
}

/** Where `/state` leaves its `MakeReceiver` when it is loaded. */
export interface WithReceiver {
  rookeryReceiver?: MakeReceiver;
}
