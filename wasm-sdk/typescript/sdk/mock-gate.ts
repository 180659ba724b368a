// Runs the backend's `join` gate, if it has one, before a player joins a mock match.

import { CODECS } from "./codec.ts";
import type { MockBackend } from "./mock-backend.ts";
import type { Joining, Manifest, Script } from "./rookery.d.ts";

/** Runs the `join` gate, and returns the data to pass to the match's `join` method. Throws what the gate throws. */
export function passGate(backend: MockBackend<Script>, player: string, codec: Manifest["codec"], joining: Joining): unknown {
  if (!backend.declared.gates?.join) return joining.data;
  const isBinary = codec === "binary";
  const data = isBinary && joining.data !== undefined ? toBase64(joining.data) : joining.data;
  const answer = backend.gate("join", { ...joining, data }, { player });
  if (answer === undefined || answer === null || answer === true) return joining.data;
  if (Array.isArray(answer)) throw new TypeError("the gate join has returned an array: return `{ data }`");
  const replaced: unknown = Reflect.get(answer, "data");
  if (!isBinary || replaced === undefined) return replaced;
  if (typeof replaced !== "string") throw new TypeError("the `data` of the gate join must be text in base64, since the codec is binary");
  return Uint8Array.from(atob(replaced), (letter) => letter.charCodeAt(0));
}

/** Encodes a binary payload as base64. Returns undefined for an empty payload. */
function toBase64(data: unknown): string | undefined {
  const bytes = CODECS.binary.decode(CODECS.binary.encode(data)) as Uint8Array;
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join("")) || undefined;
}
