// The state of a player's matches as that player has it: the published values, read from the frames that arrive.

import { unpack } from "../../clients/typescript/src/msgpack.ts";

/** The fields of a frame that matter here. */
interface Frame {
  type: string;
  match: string;
  key?: string;
  data?: unknown;
  removed?: boolean;
  resumed?: boolean;
}

/** After these a match's values are gone, or are all sent again. */
const CLEARING = ["match.reset", "match.moved", "match.left", "match.kicked", "match.ended", "match.failed", "match.lost"];
const BYTES_SHOWN = 64;

export class Published {
  private readonly matches = new Map<string, Map<string, unknown>>();

  clear(): void {
    this.matches.clear();
  }

  hear(frame: unknown): void {
    // A page's `ArrayBuffer` is not this window's. A `Blob` is not read.
    if (typeof frame !== "string" && !("byteLength" in (frame as object))) return;
    const read = typeof frame === "string" ? JSON.parse(frame) : unpack(new Uint8Array(frame as ArrayBuffer));
    const { type, match, key, data, removed, resumed }: Frame = read;
    if (type === "session.opened" && !resumed) this.clear();
    if (CLEARING.includes(type)) this.matches.delete(match);
    if (type !== "match.data" || typeof key !== "string") return;
    const values = this.matches.get(match) ?? new Map();
    this.matches.set(match, values);
    if (removed) values.delete(key);
    else values.set(key, data);
  }

  /** Keys and values. With several matches a key begins with the end of its match's id. */
  entries(): [string, unknown][] {
    return [...this.matches].flatMap(([match, values]) =>
      [...values].map(([key, data]): [string, unknown] => [this.matches.size > 1 ? `…${match.slice(-4)} ${key}` : key, readable(data)]),
    );
  }
}

/** In MessagePack a payload is bytes: JSON text, or whatever a binary module writes. */
function readable(data: unknown): unknown {
  if (!(data instanceof Uint8Array)) return data;
  try {
    return JSON.parse(new TextDecoder().decode(data));
  } catch {
    const shown = [...data.subarray(0, BYTES_SHOWN)].map((byte) => byte.toString(16).padStart(2, "0"));
    return `${data.length} bytes: ${shown.join(" ")}${data.length > BYTES_SHOWN ? " …" : ""}`;
  }
}
