// Numbers outgoing frames, keeps those sent in datagrams until they are acknowledged, and chooses which frames each datagram carries. Does
// no I/O. Before a frame is sent on the socket, all earlier unacknowledged frames are sent there too.

import { DamagedFrame } from "../state/bits.js";
import { FRAMES_ROOM, roomFor, writeMark } from "./envelope.js";
import { WINDOW } from "./incoming.js";

const FRESH_BYTES_MAX = 3 * FRAMES_ROOM;
const KEPT_BYTES_MAX = 32 * 1024;

export type Send = (bytes: Uint8Array) => void;

/**
 * Which already sent frames are resent with the new ones. `last`: the previous batch, as far as there is room. `all`: all unacknowledged
 * frames, in up to two extra datagrams. `copy`: there are no new frames, and the whole previous batch is sent again.
 */
export type Repeats = "last" | "all" | "copy";

export class Outgoing {
  /** The frames that are queued and not sent yet. */
  readonly fresh: Uint8Array[] = [];
  /** The frames sent in datagrams and not acknowledged yet. `#times` has the send time of each. */
  #kept: Uint8Array[] = [];
  #times: number[] = [];
  /** All frames up to this number are acknowledged, or were sent over the reliable socket. */
  #settled = 0;
  /** The number that the peer gives to the next frame on the socket; 0 until frames have numbers. */
  #onSocket = 0;
  /** The number of the first frame in the most recently sent batch of new frames. */
  #lastFrom = 0;

  constructor(private readonly socket: Send) {}

  /** When the oldest unacknowledged frame was sent, or infinity if there is none. */
  get oldestAt(): number {
    return this.#times[0] ?? Number.POSITIVE_INFINITY;
  }

  /** Whether the queued frames can be sent in datagrams without exceeding the size limits or the send window. */
  get fits(): boolean {
    const { fresh } = this;
    const isSmall = sizeOf(fresh) <= FRESH_BYTES_MAX && fresh.every((frame) => roomFor(frame) <= FRAMES_ROOM);
    return isSmall && this.#kept.length + fresh.length <= WINDOW && sizeOf(this.#kept) + sizeOf(fresh) <= KEPT_BYTES_MAX;
  }

  confirm(received: number): void {
    const count = Math.max(received - this.#settled, 0);
    if (count > this.#kept.length) throw new DamagedFrame("it confirms frames that were not sent");
    this.#kept.splice(0, count);
    this.#times.splice(0, count);
    this.#settled += count;
  }

  /** Sends all unacknowledged and queued frames over the socket. */
  sendOnSocket(): void {
    const frames = [...this.#kept.splice(0), ...this.fresh.splice(0)];
    this.#times = [];
    if (this.#onSocket && frames.length) {
      if (this.#onSocket !== this.#settled + 1) this.socket(writeMark(this.#settled + 1));
      this.#settled += frames.length;
      this.#onSocket = this.#settled + 1;
    }
    for (const frame of frames) this.socket(frame);
  }

  /**
   * Packs the queued frames, and the earlier frames to resend, into datagrams. Returns each datagram's first frame number and its frames.
   * Requires `fits` to be true.
   */
  takeFresh(now: number, repeats: Repeats): [number, Uint8Array[]][] {
    if (!this.#onSocket) {
      this.#onSocket = 1;
      this.socket(writeMark(1));
    }
    const [kept, oldest, freshFrom] = [this.#kept, this.#settled + 1, this.#kept.length];
    const repeatsAll = repeats === "all";
    const wanted = repeatsAll ? 0 : Math.max(this.#lastFrom - oldest, 0);
    if (this.fresh.length) this.#lastFrom = oldest + freshFrom;
    for (const frame of this.fresh.splice(0)) {
      kept.push(frame);
      this.#times.push(now);
    }
    const planned: [number, Uint8Array[]][] = [];
    let end = kept.length;
    while (end > (repeats === "copy" ? wanted : freshFrom) || (repeatsAll && end > 0 && planned.length < 2)) {
      const from = end - fitting(kept.slice(wanted, end).reverse());
      planned.unshift([oldest + from, kept.slice(from, end)]);
      end = from;
    }
    if (repeatsAll && end > 0) planned.unshift([oldest, kept.slice(0, fitting(kept.slice(0, end)))]);
    return planned;
  }
}

function sizeOf(frames: Uint8Array[]): number {
  return frames.reduce((sum, frame) => sum + roomFor(frame), 0);
}

/** Returns how many of these frames, counted from the start, fit in one datagram. */
function fitting(frames: Uint8Array[]): number {
  let bytes = 0;
  return frames.filter((frame) => {
    bytes += roomFor(frame);
    return bytes <= FRAMES_ROOM;
  }).length;
}
