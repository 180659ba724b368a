// Puts the peer's frames in order. Pure. The socket has no gap: its frames are repeats or the next one, so only frames of datagrams wait.

import { DamagedFrame } from "../state/bits.js";
import { type Envelope, readMark } from "./envelope.js";

/** So many frames after the last delivered one can wait. Later ones are dropped, and come again. */
export const WINDOW = 128;

export class Incoming {
  /** The frames up to this number are delivered. */
  received = 0;
  /** The number of the next frame on the socket. 0 before the first mark: frames have no numbers then, and come before all that have. */
  #onSocket = 0;
  readonly #held = new Map<number, Uint8Array>();

  hold({ first, frames }: Envelope): void {
    for (const [index, frame] of frames.entries()) {
      const ahead = first + index - this.received;
      if (ahead > 0 && ahead <= WINDOW) this.#held.set(first + index, frame);
    }
  }

  /** Returns the next frame, if it has come in a datagram. */
  next(): Uint8Array | undefined {
    const frame = this.#onSocket ? this.#held.get(this.received + 1) : undefined;
    if (frame) this.#held.delete(++this.received);
    return frame;
  }

  /** Takes a message from the socket. Returns whether it is the next frame, and neither a repeat nor a mark. */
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
