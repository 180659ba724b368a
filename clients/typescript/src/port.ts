// The interfaces between the main client, `/state` and `/watch`. Each may be a separate bundle, so they share no class, and
// scripts/bundle.js must not minify any of these names.

import type { RookeryError } from "./errors.js";
import type { Message } from "./frames.js";
import type { MatchTypes } from "./match.js";
import type { DatagramOffer } from "./protocol.js";
import type { Reason } from "./refusal.js";
import type { Rookery } from "./rookery.js";
import type { WatchedMatch, WatchOptions } from "./watch/live.js";
import type { Replay, ReplayOptions } from "./watch/replay.js";

/** Creates a session's receiver of synced-state frames. `warn` reports an error to the application when no promise can carry it. */
export type MakeReceiver = (errorOf: (why: Reason) => RookeryError, warn: (why: Reason) => void) => FrameReceiver;

export interface FrameReceiver {
  /** Called when a connection begins. Returns the handler for all that arrives on it, which passes ordinary messages on to `hear`. */
  connection(write: (frame: Uint8Array) => void, hear: (message: Message) => void): (heard: Message | Uint8Array) => void;
  /** Accepts a node's offer of datagrams, and returns the carrier that uses them. Absent if the platform has no WebTransport. */
  carry?: ((offer: DatagramOffer, host: CarrierHost) => Carrier) | undefined;
  /** Set if the frames belong to a match that is being watched or replayed. Prediction is then off. */
  viewing?: Viewing | undefined;
}

export interface Viewing {
  /** Counts seeks and changes of the viewed seat. After either, all rows count as new, and are shown at once. */
  cuts: number;
  /** Returns the match time to draw. If this is not set, the drawn time follows the arrival of frames. */
  shown: ((now: number, tickMs: number) => number) | undefined;
}

export type Frame = string | Uint8Array;

/** The transport that carries a session's frames. With `datagrams`, large frames and bursts still use the socket. */
export type Transport = "websocket" | "datagrams";

/** Carries a session's frames over datagrams or the socket, whichever applies. */
export interface Carrier {
  send(frame: Frame): void;
  /** Processes a frame received on the socket. Throws if the node has violated the protocol. */
  fromSocket(frame: Frame): void;
  /** Call before closing the socket. Writes the unacknowledged frames to the socket, and stops delivering incoming ones. */
  close(): void;
}

export interface CarrierHost {
  /** Whether the socket's messages are text. */
  isText: boolean;
  /** Writes to the socket. */
  write(frame: Frame): void;
  /** Receives the node's frames, in order and exactly once. */
  hear(frame: Frame): void;
  changed(transport: Transport): void;
}

/** An input that is handed to a seat for numbering and sending. */
export interface SeatInput {
  data: unknown;
  /** The input's sequence number. The seat assigns it, and renumbers the input if an earlier one is refused. */
  n?: number;
  /** Encodes the input as a compact frame. The seat uses this only if the input can be sent at once. */
  compact?: ((n: number) => Uint8Array) | undefined;
}

/** The global through which `/state` registers its `MakeReceiver` when it is loaded. */
export interface WithReceiver {
  rookeryReceiver?: MakeReceiver;
}

/** Sends a request. `read` converts the answer into the result, and runs before any later message is handled. */
export type Ask = <A>(message: Message, read: (answer: Message) => A, signal?: AbortSignal) => Promise<A>;

/** Identifies a match: its object, its watch link, its id, its name or its room code. */
export type MatchName = string | { id: string };

export type ViewerGame = Pick<Rookery, "on">;

/** The watch and replay operations that `/watch` implements for one client. */
export interface Viewer {
  watch<T extends MatchTypes>(match: MatchName, options?: WatchOptions): Promise<WatchedMatch<T>>;
  replay<T extends MatchTypes>(match: MatchName, options?: ReplayOptions): Promise<Replay<T>>;
  linkTo(match: MatchName, signal?: AbortSignal): Promise<string>;
  /** Answers a request instead of a node, while the page is embedded in the timeline viewer. A join resolves to the match object itself. */
  inTimeline(request: Message, signal?: AbortSignal): Promise<unknown>;
}

/** The global through which `/watch` registers its factory of viewers when it is loaded. */
export interface WithViewer {
  rookeryViewer?: (game: ViewerGame, ask: Ask, ...reporting: Parameters<MakeReceiver>) => Viewer;
}
