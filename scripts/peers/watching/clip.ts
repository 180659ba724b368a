// Reads clips (docs/reference/watching.md).

import assert from "node:assert/strict";
import { Copy, Reader } from "../game/copy.ts";

const STATE = 0xc1;
export const VIEW = 3;
const SCHEMA = 4;
const MATCH_ID_BYTES = 26;
/** The length of a state frame's header: the marker byte, and one byte with the frame's kind on channel 0. */
const HEAD_BYTES = 2;

export interface Frame {
  at: number;
  kind: number;
  body: Buffer;
}

/** The frames of synced state in a clip's `data`. */
export function framesOf(data: string): Frame[] {
  const bytes = Buffer.from(data, "base64");
  const frames: Frame[] = [];
  for (let end = 0; end < bytes.length;) {
    const reader = new Reader(bytes, end);
    const [at, length, start] = [reader.varint(), reader.varint(), reader.bit / 8];
    end = start + length;
    assert(end <= bytes.length, "a cue ends too early");
    if (bytes[start] === STATE) frames.push({ at, kind: bytes[start + 1], body: bytes.subarray(start + HEAD_BYTES, end) });
  }
  return frames;
}

/** The decoded state of one view. */
export class Picture {
  #copy: Copy | undefined;
  /** The match time of the last frame. */
  at = 0;

  apply({ kind, body }: Frame): void {
    if (kind === SCHEMA) this.#copy = new Copy(JSON.parse(String(body.subarray(MATCH_ID_BYTES))));
    if (kind >= SCHEMA) return;
    assert(this.#copy, "a frame has come before its schema");
    const reader = new Reader(body, 0);
    this.at = (kind === VIEW ? 0 : this.at) + reader.varint();
    assert.equal(reader.varint(), 0, "a viewer's frame shows inputs");
    this.#copy.apply(kind, reader);
  }

  /** The values of all rows in the state's keyed tables (maps). */
  get rows(): unknown[] {
    return (this.#copy?.tables ?? []).filter(({ keyed }) => keyed).flatMap(({ rows }) => rows.map(({ values }) => values));
  }
}
