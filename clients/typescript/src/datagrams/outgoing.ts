// Numbers this end's frames, keeps those that left in datagrams until they are confirmed, and chooses which a datagram carries. Pure.
// Before a frame takes the socket, all unconfirmed frames before it do.

import { DamagedFrame } from "../state/bits.js";
import { FRAMES_ROOM, roomFor, writeMark } from "./envelope.js";
import { WINDOW } from "./incoming.js";

const FRESH_BYTES_MAX = 3 * FRAMES_ROOM;
const KEPT_BYTES_MAX = 32 * 1024;

export type Send = (bytes: Uint8Array) => void;

/**
 * Which earlier frames go along. `last`: those that were fresh the last time, where there is room. `all`: all unconfirmed ones, in up to two
 * further datagrams. `copy`: nothing is fresh, and all that were fresh the last time go once more.
 */
export type Repeats = "last" | "all" | "copy";

export class Outgoing {
  /** The frames that have not left yet. */
  readonly fresh: Uint8Array[] = [];
  /** The frames that have left in datagrams and are not confirmed, and when each left. */
  #kept: Uint8Array[] = [];
  #times: number[] = [];
  /** The frames up to this number are confirmed, or on the socket. */
  #settled = 0;
  /** The number that the peer gives to the next frame on the socket; 0 until frames have numbers. */
  #onSocket = 0;
  /** The first of the frames that were fresh the last time. */
  #lastFrom = 0;

  constructor(private readonly socket: Send) {}

  /** When the oldest unconfirmed frame left; never if there is none. */
  get oldestAt(): number {
    return this.#times[0] ?? Number.POSITIVE_INFINITY;
  }

  /** Whether the fresh frames can go in datagrams. */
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

  /** Sends all unconfirmed and fresh frames over the socket. */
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

  /** Returns the datagrams for the fresh frames, which must fit, and their repeats: each as its first number and its frames. */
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

/** Returns how many of these frames one datagram takes. */
function fitting(frames: Uint8Array[]): number {
  let bytes = 0;
  return frames.filter((frame) => {
    bytes += roomFor(frame);
    return bytes <= FRAMES_ROOM;
  }).length;
}
