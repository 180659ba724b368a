// Encodes and decodes datagrams, and the marker frame that numbers the socket's next frame. docs/reference/datagrams.md has the format.

import { DamagedFrame, Reader, writeVarint } from "../state/bits.js";

/** The bytes available for frames and their length prefixes in a 1,024-byte datagram, after the longest possible header. */
export const FRAMES_ROOM = 1007;
const MARK = [0xc1, 7];
const SEES_LOSS = 1;
const ASKS = 2;
const SEES_FRESH_LOSS = 4;
/** Header flag for delta compression: each frame after the first omits a byte range that the previous frame has at the same offset. */
const HAS_SPANS = 8;
const SPAN_BYTES = 4;

export interface Header {
  /** Whether the sender has recently detected lost datagrams. */
  seesLoss: boolean;
  /** Whether the sender has detected a lost datagram within the last few seconds. */
  seesFreshLoss: boolean;
  /** Whether the sender wants an immediate acknowledgement. */
  asks: boolean;
  /** The datagram's sequence number. It starts at 1 and wraps around. */
  count: number;
  /** The `count` of the last datagram that the sender got. */
  echo: number;
  /** Cumulative acknowledgement: the sender has received all frames up to this number. */
  received: number;
}

export interface Envelope extends Header {
  /** The number of the first frame in the datagram. */
  first: number;
  frames: Uint8Array[];
}

/** Decodes a datagram. Throws if it is malformed. */
export function readEnvelope(bytes: Uint8Array): Envelope {
  const reader = new Reader(bytes);
  const [flags, count, echo, received] = [reader.bits(8), reader.bits(8), reader.bits(8), reader.varint()];
  const first = reader.left ? reader.varint() : 0;
  const frames: Uint8Array[] = [];
  while (reader.left) {
    const [length, before] = [reader.varint(), flags & HAS_SPANS ? frames[frames.length - 1] : undefined];
    const [start, span] = before ? [reader.varint(), reader.varint()] : [0, 0];
    if (length > FRAMES_ROOM || start + span > Math.min(length, before?.length ?? 0)) throw new DamagedFrame("a length is out of place");
    frames.push(new Uint8Array(length).map((_, at) => (at >= start && at < start + span ? (before?.[at] ?? 0) : reader.bits(8))));
  }
  const [seesLoss, seesFreshLoss, asks] = [!!(flags & SEES_LOSS), !!(flags & SEES_FRESH_LOSS), !!(flags & ASKS)];
  return { seesLoss, seesFreshLoss, asks, count, echo, received, first, frames };
}

export function writeEnvelope(header: Header, first: number, frames: Uint8Array[]): Uint8Array {
  const { seesLoss, seesFreshLoss, asks, count, echo, received } = header;
  const spans = frames.slice(1).map((frame, index) => commonSpan(frames[index] as Uint8Array, frame));
  const hasSpans = spans.reduce((saved, [, span]) => saved + span - SPAN_BYTES, 0) > 0;
  const flags = (seesLoss ? SEES_LOSS : 0) + (seesFreshLoss ? SEES_FRESH_LOSS : 0) + (asks ? ASKS : 0) + (hasSpans ? HAS_SPANS : 0);
  const bytes = [flags, count, echo];
  writeVarint(received, bytes);
  if (frames.length) writeVarint(first, bytes);
  for (const [index, frame] of frames.entries()) {
    const left = (hasSpans && spans[index - 1]) || [];
    const [start = 0, span = 0] = left;
    for (const number of [frame.length, ...left]) writeVarint(number, bytes);
    for (const [at, byte] of frame.entries()) if (at < start || at >= start + span) bytes.push(byte);
  }
  return new Uint8Array(bytes);
}

/** Returns the start and length of the longest byte range in which two frames are equal. On a tie, the first wins. */
function commonSpan(before: Uint8Array, frame: Uint8Array): [number, number] {
  let longest: [number, number] = [0, 0];
  for (let at = 0, start = 0; at < frame.length; at++) {
    if (before[at] !== frame[at]) start = at + 1;
    else if (at + 1 - start > longest[1]) longest = [start, at + 1 - start];
  }
  return longest;
}

/** Returns how much of `FRAMES_ROOM` a frame takes. */
export function roomFor({ length }: Uint8Array): number {
  return length + (length < 128 ? 1 : 2);
}

/** Encodes a marker frame, which tells the peer the number of the next frame on the socket. */
export function writeMark(number: number): Uint8Array {
  const bytes = MARK.slice();
  writeVarint(number, bytes);
  return new Uint8Array(bytes);
}

/** Returns the frame number that a marker frame announces, or `undefined` if `frame` is not a marker. */
export function readMark(frame: string | Uint8Array): number | undefined {
  return frame[0] === MARK[0] && frame[1] === MARK[1] ? new Reader((frame as Uint8Array).subarray(2)).varint() : undefined;
}
