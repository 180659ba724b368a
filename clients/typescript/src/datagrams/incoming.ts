// Puts the frames received from the peer in order. Does no I/O. A frame on the socket is always a duplicate or the next one, so only
// frames from datagrams are buffered.

import { DamagedFrame } from "../state/bits.js";
import { type Envelope, readMark } from "./envelope.js";

/** The receive window: how many frames past the last delivered one can be buffered. Later frames are dropped, and the peer resends them. */
export const WINDOW = 128;

export class Incoming {
  /** The frames up to this number are delivered. */
  received = 0;
  /** The number of the socket's next frame. It is 0 until the first marker frame; earlier frames are unnumbered and come first. */
  #onSocket = 0;
  readonly #held = new Map<number, Uint8Array>();

  hold({ first, frames }: Envelope): void {
    for (const [index, frame] of frames.entries()) {
      const ahead = first + index - this.received;
      if (ahead > 0 && ahead <= WINDOW) this.#held.set(first + index, frame);
    }
  }

  /** Returns the next frame in order, if it has arrived in a datagram. */
  next(): Uint8Array | undefined {
    const frame = this.#onSocket ? this.#held.get(this.received + 1) : undefined;
    if (frame) this.#held.delete(++this.received);
    return frame;
  }

  /** Processes a message from the socket. Returns true if it is the next frame to deliver, and false for a duplicate or a marker frame. */
  fromSocket(frame: string | Uint8Array): boolean {
    const mark = readMark(frame);
    if (mark !== undefined) {
      if (mark < (this.#onSocket || 1) || mark > this.received + 1) throw new DamagedFrame("its number goes back, or leaves a gap");
      this.#onSocket = mark;
      return false;
    }
    if (!this.#onSocket) return true;
    const isNew = this.#onSocket++ > this.received;
    if (isNew) this.#held.delete(++this.received);
    return isNew;
  }
}
