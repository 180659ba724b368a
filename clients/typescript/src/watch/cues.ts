// Parses a watched or replayed clip into cues: timestamped messages and state frames. See docs/reference/watching.md. Does no I/O.

import { type Message, readFrame, readPayload } from "../frames.js";
import { decode } from "../msgpack.js";

export interface Cue {
  /** The match time. */
  readonly at: number;
  /** A message, or a frame of synced state. */
  readonly frame: Message | Uint8Array;
}

const STATE_FRAME = 0xc1;

/** Parses a clip's `data` (base64 or bytes) into its cues: timestamped messages and state frames. Throws if it is corrupt. */
export function readCues(data: unknown): Cue[] {
  const bytes = readPayload("binary", data ?? "") as Uint8Array;
  let offset = 0;
  const skip = (length: number): number => {
    if (!(offset + length <= bytes.length)) throw new RangeError("a clip is cut short");
    offset += length;
    return offset - length;
  };
  const varint = (): number => {
    for (let value = 0, unit = 1; unit < 2 ** 64; unit *= 128) {
      const byte = bytes[skip(1)] as number;
      value += (byte & 127) * unit;
      if (byte < 128) return value;
    }
    throw new RangeError("a number in a clip is too long");
  };
  const cues: Cue[] = [];
  while (offset < bytes.length) {
    const at = varint();
    const frame = bytes.subarray(skip(varint()), offset);
    cues.push({ at, frame: frame[0] === STATE_FRAME ? frame : readFrame(decode(frame)) });
  }
  return cues;
}

/** Removes and returns the leading cues for which `isDue` is true. */
export function takeWhile(cues: Cue[], isDue: (cue: Cue) => boolean): Cue[] {
  const count = cues.findIndex((cue) => !isDue(cue));
  return cues.splice(0, count < 0 ? cues.length : count);
}
