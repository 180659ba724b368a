// Converts payloads to and from the text that a person reads and types. A JSON module's payloads are JSON values. A binary module's are
// bytes, usually MessagePack, which is shown and typed as JSON. It uses neither the network nor the DOM.

import { pack } from "./msgpack.js";

/** Parses typed text into a payload for a module whose `codec` is "json" or "binary". Throws with a reason if the text is invalid. */
export function write(codec, text) {
  const trimmed = text.trim();
  if (codec === "json") return trimmed === "" ? null : JSON.parse(trimmed);
  if (trimmed.startsWith("base64:")) return Uint8Array.from(atob(trimmed.slice(7).trim()), (character) => character.charCodeAt(0));
  return trimmed === "" ? new Uint8Array() : pack(JSON.parse(trimmed));
}

/** Shows a payload: bytes, or a JSON value. */
export function show(data) {
  if (!(data instanceof Uint8Array)) return JSON.stringify(data) ?? "";
  if (data.length === 0) return "nothing";
  const value = unpack(data);
  return value === undefined ? `base64:${encode64(data)} (${data.length} bytes)` : JSON.stringify(value, replaceBig);
}

function replaceBig(_key, value) {
  return typeof value === "bigint" ? value.toString() : value;
}

function encode64(bytes) {
  let text = "";
  for (const byte of bytes) text += String.fromCharCode(byte);
  return btoa(text);
}

/**
 * Decodes bytes that hold exactly one MessagePack value; otherwise returns undefined. Unlike the client's decoder it keeps 64-bit integers
 * exact and accepts any value as a key, because a module may write those.
 */
export function unpack(bytes) {
  const reader = { bytes, view: new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength), at: 0 };
  try {
    const value = take(reader, 0);
    return reader.at === bytes.length ? value : undefined;
  } catch {
    return undefined;
  }
}

const DEPTH_MAX = 100;

function take(reader, depth) {
  if (depth > DEPTH_MAX) throw new RangeError("too deep");
  const head = number(reader, "getUint8", 1);
  if (head < 0x80) return head;
  if (head < 0x90) return takeMap(reader, head & 0x0f, depth);
  if (head < 0xa0) return takeList(reader, head & 0x0f, depth);
  if (head < 0xc0) return takeText(reader, head & 0x1f);
  if (head >= 0xe0) return head - 0x100;
  switch (head) {
    case 0xc0: return null;
    case 0xc2: return false;
    case 0xc3: return true;
    case 0xc4: return takeBytes(reader, number(reader, "getUint8", 1));
    case 0xc5: return takeBytes(reader, number(reader, "getUint16", 2));
    case 0xc6: return takeBytes(reader, number(reader, "getUint32", 4));
    case 0xca: return number(reader, "getFloat32", 4);
    case 0xcb: return number(reader, "getFloat64", 8);
    case 0xcc: return number(reader, "getUint8", 1);
    case 0xcd: return number(reader, "getUint16", 2);
    case 0xce: return number(reader, "getUint32", 4);
    case 0xcf: return exact(number(reader, "getBigUint64", 8));
    case 0xd0: return number(reader, "getInt8", 1);
    case 0xd1: return number(reader, "getInt16", 2);
    case 0xd2: return number(reader, "getInt32", 4);
    case 0xd3: return exact(number(reader, "getBigInt64", 8));
    case 0xd9: return takeText(reader, number(reader, "getUint8", 1));
    case 0xda: return takeText(reader, number(reader, "getUint16", 2));
    case 0xdb: return takeText(reader, number(reader, "getUint32", 4));
    case 0xdc: return takeList(reader, number(reader, "getUint16", 2), depth);
    case 0xdd: return takeList(reader, number(reader, "getUint32", 4), depth);
    case 0xde: return takeMap(reader, number(reader, "getUint16", 2), depth);
    case 0xdf: return takeMap(reader, number(reader, "getUint32", 4), depth);
    default: throw new RangeError("not MessagePack that we read");
  }
}

function number(reader, read, size) {
  const value = reader.view[read](reader.at);
  reader.at += size;
  return value;
}

function exact(value) {
  const plain = Number(value);
  return Number.isSafeInteger(plain) ? plain : value;
}

function takeBytes(reader, length) {
  if (reader.at + length > reader.bytes.length) throw new RangeError("too short");
  reader.at += length;
  return Array.from(reader.bytes.subarray(reader.at - length, reader.at));
}

function takeText(reader, length) {
  if (reader.at + length > reader.bytes.length) throw new RangeError("too short");
  reader.at += length;
  return new TextDecoder("utf-8", { fatal: true }).decode(reader.bytes.subarray(reader.at - length, reader.at));
}

function takeList(reader, length, depth) {
  const list = [];
  for (let index = 0; index < length; index++) list.push(take(reader, depth + 1));
  return list;
}

// Keys of a map of serde's may be numbers: seats are.
function takeMap(reader, length, depth) {
  const map = {};
  for (let index = 0; index < length; index++) {
    const key = take(reader, depth + 1);
    map[typeof key === "string" ? key : JSON.stringify(key, replaceBig)] = take(reader, depth + 1);
  }
  return map;
}
