// Tracks the state of a player's matches as that player sees it, by reading the published values from incoming frames. Frames of synced
// state are not decoded here. Instead, the node is asked what the player's seat sees.

import { unpack } from "../../../clients/typescript/src/msgpack.ts";
import { entriesOf, fetchState } from "./synced.ts";

/** The fields of a frame that matter here. */
interface Frame {
  type: string;
  match: string;
  key?: string;
  data?: unknown;
  removed?: boolean;
  resumed?: boolean;
  to?: string;
  module: string;
  seat: number;
  synced?: boolean;
}

/** The message types after which a match's published values are dropped, because they are gone or will all be sent again. */
const CLEARING = ["match.reset", "match.moved", "match.left", "match.kicked", "match.ended", "match.failed", "match.lost"];
const BYTES_SHOWN = 64;
/** The first byte of a frame of synced state. */
const STATE_MARK = 0xc1;

export class Published {
  private readonly matches = new Map<string, Map<string, unknown>>();
  /** The player's seats in matches with synced state. */
  readonly seats = new Map<string, { module: string; seat: number; state?: object }>();
  /** Whether the page takes synced state in binary frames. Otherwise its rows are among the published values. */
  private isBinary = false;

  clear(): void {
    this.matches.clear();
    this.seats.clear();
  }

  hear(frame: unknown): void {
    // A page's `ArrayBuffer` is not this window's. A `Blob` is not read.
    if (typeof frame !== "string" && !("byteLength" in (frame as object))) return;
    if (typeof frame !== "string" && new Uint8Array(frame as ArrayBuffer)[0] === STATE_MARK) {
      this.isBinary = true;
      return;
    }
    const read = typeof frame === "string" ? JSON.parse(frame) : unpack(new Uint8Array(frame as ArrayBuffer));
    const { type, match, key, data, removed, resumed, to, module, seat, synced }: Frame = read;
    if (type === "session.opened" && !resumed) this.clear();
    if (CLEARING.includes(type)) this.matches.delete(match);
    if (CLEARING.includes(type) && type !== "match.reset") this.seats.delete(match);
    if (synced && (type === "match.joined" || type === "match.moved")) this.seats.set(to ?? match, { module, seat });
    if (type !== "match.data" || typeof key !== "string") return;
    const values = this.matches.get(match) ?? new Map();
    this.matches.set(match, values);
    if (removed) values.delete(key);
    else values.set(key, data);
  }

  async fetchSynced(): Promise<void> {
    if (!this.isBinary) return;
    for (const [match, seated] of [...this.seats]) seated.state = (await fetchState(match, `${seated.seat}`))?.state ?? seated.state;
  }

  /** Returns the keys and values to show. With several matches, each key is prefixed with the end of its match's id. */
  entries(): [string, unknown][] {
    const ids = new Set([...this.seats.keys(), ...this.matches.keys()]);
    return [...ids].flatMap((match) => {
      const values = [...(this.matches.get(match) ?? []), ...entriesOf(this.seats.get(match)?.state ?? {})];
      return values.map(([key, data]): [string, unknown] => [ids.size > 1 ? `…${match.slice(-4)} ${key}` : key, readable(data)]);
    });
  }
}

/** Converts a payload for display. In MessagePack it is bytes, which hold either JSON text or whatever a binary module writes. */
function readable(data: unknown): unknown {
  if (!(data instanceof Uint8Array)) return data;
  try {
    return JSON.parse(new TextDecoder().decode(data));
  } catch {
    const shown = [...data.subarray(0, BYTES_SHOWN)].map((byte) => byte.toString(16).padStart(2, "0"));
    return `${data.length} bytes: ${shown.join(" ")}${data.length > BYTES_SHOWN ? " …" : ""}`;
  }
}
