// What the client, `/state` and `/watch` know of each other. Each may be a bundle of its own, so they share no class, and
// scripts/bundle.js must shorten none of these names.

import type { RookeryError } from "./errors.js";
import type { Message } from "./frames.js";
import type { MatchTypes } from "./match.js";
import type { DatagramOffer } from "./protocol.js";
import type { Reason } from "./refusal.js";
import type { Rookery } from "./rookery.js";
import type { WatchedMatch, WatchOptions } from "./watch/live.js";
import type { Replay, ReplayOptions } from "./watch/replay.js";

/** Makes a session's receiver. `warn` tells the application of an error that belongs to no promise. */
export type MakeReceiver = (errorOf: (why: Reason) => RookeryError, warn: (why: Reason) => void) => FrameReceiver;

export interface FrameReceiver {
  /** A connection begins. Returns what takes all that arrives on it; that function passes messages on to `hear`. */
  connection(write: (frame: Uint8Array) => void, hear: (message: Message) => void): (heard: Message | Uint8Array) => void;
  /** Takes a node's offer of datagrams. Absent where there is no WebTransport. */
  carry?: ((offer: DatagramOffer, host: CarrierHost) => Carrier) | undefined;
  /** Set if its frames are those of a match that is watched or replayed. Nothing is predicted then. */
  viewing?: Viewing | undefined;
}

export interface Viewing {
  /** Counts the seeks and the changes of seat. The rows after one are other rows, and are shown at once. */
  cuts: number;
  /** Returns the match time to draw. Without it that time follows the arrival of frames. */
  shown: ((now: number, tickMs: number) => number) | undefined;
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

/** Sends a request. `read` makes the result of its answer, before anything else is heard. */
export type Ask = <A>(message: Message, read: (answer: Message) => A, signal?: AbortSignal) => Promise<A>;

/** A match's object, link, id, name or room code. */
export type MatchName = string | { id: string };

export type ViewerGame = Pick<Rookery, "on">;

/** What `/watch` does for one client. */
export interface Viewer {
  watch<T extends MatchTypes>(match: MatchName, options?: WatchOptions): Promise<WatchedMatch<T>>;
  replay<T extends MatchTypes>(match: MatchName, options?: ReplayOptions): Promise<Replay<T>>;
  linkTo(match: MatchName, signal?: AbortSignal): Promise<string>;
  /** Takes the node's place in the timeline's frame. A join resolves to the match itself. */
  inTimeline(request: Message, signal?: AbortSignal): Promise<unknown>;
}

/** Where `/watch` leaves the maker of viewers when it is loaded. */
export interface WithViewer {
  rookeryViewer?: (game: ViewerGame, ask: Ask, ...reporting: Parameters<MakeReceiver>) => Viewer;
}
