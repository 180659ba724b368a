// What the client and `/state` know of each other. Either may be a bundle of its own, so `/state` imports only types from the client, and
// scripts/bundle.js must shorten none of these names.

import type { RookeryError } from "./errors.js";
import type { Message } from "./frames.js";
import type { Reason } from "./refusal.js";

/** Makes a session's receiver. `warn` tells the application of an error that belongs to no promise. */
export type MakeReceiver = (errorOf: (why: Reason) => RookeryError, warn: (why: Reason) => void) => FrameReceiver;

export interface FrameReceiver {
  /** A connection begins. Returns what takes all that arrives on it; that function passes messages on to `hear`. */
  connection(write: (frame: Uint8Array) => void, hear: (message: Message) => void): (heard: Message | Uint8Array) => void;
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
