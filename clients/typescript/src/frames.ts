// Encodes and decodes WebSocket frames, as JSON or MessagePack. Also converts payloads to the application's form: JSON values for modules
// with codec `json`, bytes for modules with codec `binary`.

import { decode, encode, pack, unpack } from "./msgpack.js";

export type Encoding = "json" | "msgpack";
export type Codec = "json" | "binary";

/** A client or server message. Payloads from the server are still in wire form: `readPayload` decodes them. */
export interface Message {
  type: string;
  id?: number | null;
  // biome-ignore lint/suspicious/noExplicitAny: what a message has is in protocol.ts; the machine reads the fields of its type.
  [field: string]: any;
}

const PAYLOADS = ["data", "ctx", "params", "value"];

/** Encodes a request as a frame. A payload of bytes is for a module with codec `binary`; any other payload is JSON. */
export function writeFrame(encoding: Encoding, message: Message): string | Uint8Array {
  if (encoding === "json") return JSON.stringify(message, (_, value) => (value instanceof Uint8Array ? toBase64(value) : value));
  const fields: Message = { ...message };
  for (const name of PAYLOADS) {
    const value = fields[name];
    if (value !== undefined && !(value instanceof Uint8Array)) fields[name] = encode(JSON.stringify(value));
  }
  return pack(fields);
}

/** Decodes a frame into a message. Throws if the frame is malformed. */
export function readFrame(frame: string | Uint8Array): Message {
  const message = typeof frame === "string" ? JSON.parse(frame) : unpack(frame);
  if (typeof message?.type !== "string") throw new TypeError("a frame without a type");
  if (message.type === "error") message.details ??= {};
  return message;
}

/** Decodes a payload sent by the match logic, whether it arrived as JSON or as MessagePack. */
export function readPayload(codec: Codec, payload: unknown): unknown {
  if (codec === "binary") return typeof payload === "string" ? fromBase64(payload) : payload;
  return payload instanceof Uint8Array ? JSON.parse(decode(payload)) : payload;
}

/**
 * Copies a payload for sending, so that the application may change the original afterwards. Bytes of any kind become a `Uint8Array`.
 * Throws a `TypeError` for what JSON cannot hold: a Map, a Set, NaN, a BigInt, a cycle, or bytes inside of a value. With `passesNaN` a
 * number that is not finite becomes `null`, which the match's schema of inputs drops and reports.
 */
export function copyPayload(value: unknown, passesNaN = false): unknown {
  const flat = copyFlat(value);
  if (flat) return flat;
  if (isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
  if (/ArrayBuffer/.test(kindOf(value))) return new Uint8Array(value as ArrayBuffer).slice();
  function refuse(this: Record<string, unknown>, key: string, field: unknown): unknown {
    // `field` is the result of `toJSON`, which hides a Buffer.
    const given = this[key];
    if (isView(given) || /ArrayBuffer|Blob|File/.test(kindOf(given))) {
      throw new TypeError(`the ${kindOf(given)} at "${key}" cannot be sent: a payload is JSON, or one ArrayBuffer or view`);
    }
    const isLost = typeof field === "number" ? !passesNaN && !Number.isFinite(field) : /^(Weak)?(Map|Set)$/.test(kindOf(field));
    if (isLost)
      throw new TypeError(`the ${kindOf(field) || field} at "${key}" cannot be sent: JSON cannot hold it (upgrade step "values")`);
    return field;
  }
  return JSON.parse(JSON.stringify(value, refuse) ?? "null");
}

/** Fast path that copies a flat object of numbers, strings and booleans, as most inputs are. It matches a JSON round trip. */
function copyFlat(value: unknown): object | undefined {
  if (!value || Object.getPrototypeOf(value) !== Object.prototype || (value as Message).toJSON) return undefined;
  const copy: Record<string, unknown> = {};
  for (const name of Object.keys(value)) {
    const field = (value as Message)[name];
    if (name === "__proto__" || !(typeof field === "string" || typeof field === "boolean" || Number.isFinite(field))) return undefined;
    // JSON has no negative zero.
    copy[name] = field === 0 ? 0 : field;
  }
  return copy;
}

/** Returns a copy of a request that can be written in either encoding; throws as `copyPayload` does. */
export function copyMessage(message: Message): Message {
  const fields = Object.entries(message).filter(([, value]) => value !== undefined);
  return Object.fromEntries(fields.map(([name, value]) => [name, copyPayload(value)])) as Message;
}

/** Returns the size of a request's values in bytes. Its frame is larger, in either encoding. */
export function payloadBytes(message: Message): number {
  const size = (value: unknown) => (value instanceof Uint8Array ? value : encode(JSON.stringify(value) ?? "")).length;
  return Object.values(message).reduce((sum, value) => sum + size(value), 0);
}

function isView(value: unknown): value is ArrayBufferView {
  // The second test is for a view behind a proxy.
  return ArrayBuffer.isView(value) || value instanceof Object.getPrototypeOf(Uint8Array);
}

function kindOf(value: unknown): string {
  return (value as Uint8Array | undefined)?.[Symbol.toStringTag] ?? "";
}

function toBase64(bytes: Uint8Array): string {
  let binary = "";
  for (const byte of bytes) binary += String.fromCharCode(byte);
  return btoa(binary);
}

function fromBase64(base64: string): Uint8Array {
  return Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
}
