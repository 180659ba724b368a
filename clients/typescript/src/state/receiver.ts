// Receives a session's synced-state frames. It keeps a decoded copy for each match, even before anybody reads it, acknowledges frames,
// settles the inputs that they include, and encodes compact inputs. It has no clock or socket of its own.

import type { RookeryError } from "../errors.js";
import type { Message } from "../frames.js";
import { encode } from "../msgpack.js";
import type { FrameReceiver, SeatInput, Viewing } from "../port.js";
import type { Reason } from "../refusal.js";
import { Reader, writeVarint } from "./bits.js";
import { Copy, SCHEMA, textOf, VIEW } from "./copy.js";
import { OFFER, Packer } from "./packing.js";
import { type Layout, layOut } from "./schema.js";

const MARK = 0xc1;
const PACE = 5;
const PACE_HOLDS_MS = 1000;
// The schema in an offer of this version begins so.
const BRACKET = 0x5b;
const INPUT = 1;
const WITH_TIME = 2;
const MATCH_ID_LENGTH = 26;
const CONFIRM_FRAMES = 16;
const CONFIRM_BYTES = 64 * 1024;
// No node refuses a frame of 1,024 bytes (`limits.frame`), and a compact input's head is shorter than the rest. A larger input travels as a
// request, whose size the session checks.
const COMPACT_MAX = 990;
const ENDS = /^match\.(left|detached|ended|failed|lost|kicked|moved)$/;

/** Caches the last parsed schema. Channels with the same schema share one layout, so it stays in the CPU cache with many sessions. */
let lastSchema: { text: string; layout: Layout } | undefined;

export interface Channel {
  readonly number: number;
  readonly match: string;
  readonly copy: Copy;
  /** Whether the seat has rejoined since the schema arrived, so that a new schema and full view are on their way. */
  isStale: boolean;
  /** The total size in bytes of the frames received since the schema. */
  bytes: number;
  /** The number of frames and bytes that the client has acknowledged to the node. */
  confirmed: { frames: number; bytes: number };
  /** The node's requested factor on the input rate, and the match time until which it applies. */
  pace?: { factor: number; until: number };
  /** The bit packer for this match's inputs. Absent until the node offers an input schema. */
  packer?: Packer;
}

export class Receiver implements FrameReceiver {
  viewing: Viewing | undefined;
  /** Callbacks that are called after each frame, with the id of its match. */
  readonly watchers = new Set<(match: string) => void>();
  /** The synced-state streams of the current connection, one per match, by channel number. */
  readonly #channels = new Map<number, Channel>();
  /** The channel of the match that ended last. It is kept because the end can arrive with the join answer, before `sync` can be called. */
  #ended: Channel | undefined;

  constructor(
    readonly errorOf: (why: Reason) => RookeryError,
    readonly warn: (why: Reason) => void,
  ) {}

  connection(write: (frame: Uint8Array) => void, hear: (message: Message) => void): (heard: Message | Uint8Array) => void {
    this.#channels.clear();
    return (heard) => {
      if (heard instanceof Uint8Array) return this.#hearFrame(heard, write, hear);
      const channel = this.#find(heard.match);
      if (heard.type === "match.ended") this.#ended = channel;
      if (channel && ENDS.test(heard.type)) this.#channels.delete(channel.number);
      if (channel && heard.type === "match.joined") channel.isStale = true;
      hear(heard);
    };
  }

  /** Returns whether a schema has arrived for the match. */
  has(match: string): boolean {
    return !!this.#find(match);
  }

  /** Returns the match's synced-state channel, once its first full view has arrived. */
  channelOf(match: string): Channel | undefined {
    const channel = this.#find(match) ?? (this.#ended?.match === match ? this.#ended : undefined);
    return channel?.copy.frames && !channel.isStale ? channel : undefined;
  }

  /** Returns the factor on the seat's input rate that makes inputs arrive just in time, for a match that paces its inputs. Otherwise 1. */
  paceOf(match: string): number {
    const channel = this.#find(match);
    return channel?.pace && channel.copy.time <= channel.pace.until ? channel.pace.factor : 1;
  }

  /** Returns an input for the seat. `data` is bytes or a JSON value, and `shown` the match time on the player's screen. */
  input(match: string, data: unknown, shown: number | undefined): SeatInput {
    const channel = this.channelOf(match);
    const packer = channel?.packer;
    if (channel && packer?.prepare(data))
      return { data, compact: (n) => packer.pack(data, noteConfirmed(channel), n, shown && Math.round(shown)) };
    const payload = data instanceof Uint8Array ? data : encode(JSON.stringify(data));
    if (!channel || payload.length > COMPACT_MAX) return { data };
    const compact = (n: number) =>
      shown === undefined ? confirm(channel, INPUT, [n], payload) : confirm(channel, INPUT | WITH_TIME, [n, Math.round(shown)], payload);
    return { data, compact };
  }

  #find(match: string): Channel | undefined {
    for (const channel of this.#channels.values()) if (channel.match === match) return channel;
    return undefined;
  }

  /** Processes a synced-state frame. Throws if it is corrupt. The session then resumes on a new connection, with a new full view. */
  #hearFrame(frame: Uint8Array, write: (frame: Uint8Array) => void, hear: (message: Message) => void): void {
    const reader = new Reader(frame);
    reader.bits(8);
    const head = reader.varint();
    const number = Math.floor(head / 8);
    const kind = head % 8;
    if (kind === SCHEMA) return this.#open(number, frame.subarray(reader.at / 8));
    const channel = this.#channels.get(number);
    if (channel && kind === PACE) {
      channel.pace = { factor: Math.min(Math.max(reader.varint(), 250), 2000) / 1000, until: channel.copy.time + PACE_HOLDS_MS };
    }
    if (channel && kind === OFFER && frame[reader.at / 8 + 1] === BRACKET)
      channel.packer = new Packer(number, reader.bits(8), textOf(frame.subarray(reader.at / 8)));
    if (!channel || kind > SCHEMA) return;
    const { copy, match, confirmed } = channel;
    try {
      copy.apply(kind, reader);
    } catch (error) {
      this.#channels.delete(number);
      throw error;
    }
    channel.bytes += frame.length;
    if (kind === VIEW) channel.isStale = false;
    // Confirming the first view tells the node that this client confirms.
    const isDue = copy.frames === 1 || copy.frames - confirmed.frames >= CONFIRM_FRAMES || channel.bytes - confirmed.bytes >= CONFIRM_BYTES;
    if (isDue) write(confirm(channel));
    hear({ type: "match.frame", match, n: copy.n });
    for (const watcher of Array.from(this.watchers)) watcher(match);
  }

  #open(number: number, body: Uint8Array): void {
    const match = textOf(body.subarray(0, MATCH_ID_LENGTH));
    this.#channels.delete(this.#find(match)?.number ?? number);
    this.#channels.delete(number);
    const text = textOf(body.subarray(MATCH_ID_LENGTH));
    if (lastSchema?.text !== text) lastSchema = { text, layout: layOut(JSON.parse(text)) };
    const copy = new Copy(lastSchema.layout);
    this.#channels.set(number, { number, match, copy, isStale: false, bytes: 0, confirmed: { frames: 0, bytes: 0 } });
  }
}

/** Marks everything received on the channel as acknowledged, and returns the number of frames received. */
function noteConfirmed({ confirmed, copy, bytes }: Channel): number {
  confirmed.frames = copy.frames;
  confirmed.bytes = bytes;
  return copy.frames;
}

/** Returns a frame that acknowledges everything received on the channel, and records that acknowledgement. */
function confirm(channel: Channel, flags = 0, numbers: number[] = [], payload: Uint8Array = new Uint8Array()): Uint8Array {
  const head = [MARK];
  for (const number of [channel.number * 8 + flags, noteConfirmed(channel), ...numbers]) writeVarint(number, head);
  const frame = new Uint8Array(head.length + payload.length);
  frame.set(head);
  frame.set(payload, head.length);
  return frame;
}
