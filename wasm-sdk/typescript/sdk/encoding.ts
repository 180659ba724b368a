// Implements `TextEncoder` and `TextDecoder` as the Encoding standard defines them, for UTF-8, UTF-16 and Latin 1.

import { engine } from "./host.ts";

const LABELS: Record<string, RegExp> = {
  "utf-8": /^(utf-?8|unicode-1-1-utf-8|(x-)?unicode20utf8|unicode11utf8)$/,
  "utf-16le": /^(utf-16(le)?|ucs-2|(cs)?unicode|unicodefeff|iso-10646-ucs-2)$/,
  "utf-16be": /^(utf-16be|unicodefffe)$/,
  "windows-1252":
    /^(windows-1252|(x-)?cp1252|l(atin)?1|(us-)?ascii|iso[-_]?8859-?1(:1987)?|(cp|ibm)819|csisolatin1|iso-ir-100|ansi_x3\.4-1968)$/,
};

/** The characters of the bytes 0x80 to 0x9f in windows-1252. */
const WINDOWS = "€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ";

/** The result of decoding: the text, whether invalid bytes were replaced, and how many trailing bytes are an incomplete character. */
type Decoded = [text: string, isFaulty: boolean, waiting: number];

export class TextEncoder {
  get encoding(): string {
    return "utf-8";
  }

  encode(text = ""): Uint8Array {
    return engine.encode(String(text).toWellFormed());
  }

  encodeInto(text: string, into: Uint8Array): { read: number; written: number } {
    const bytes = this.encode(String(text).slice(0, into.length + 1));
    let written = Math.min(bytes.length, into.length);
    while (((bytes[written] ?? 0) & 0xc0) === 0x80) written--;
    into.set(bytes.subarray(0, written));
    return { read: engine.decode(bytes.subarray(0, written)).length, written };
  }
}

export class TextDecoder {
  readonly encoding: string;
  readonly fatal: boolean;
  readonly ignoreBOM: boolean;
  private waiting: number[] = [];
  private hasBegun = false;

  constructor(label = "utf-8", options?: { fatal?: boolean; ignoreBOM?: boolean }) {
    const encoding = Object.keys(LABELS).find((name) => LABELS[name]?.test(String(label).trim().toLowerCase()));
    if (!encoding) throw new RangeError(`TextDecoder has ${Object.keys(LABELS).join(", ")}, not ${label}`);
    this.encoding = encoding;
    this.fatal = Boolean(options?.fatal);
    this.ignoreBOM = Boolean(options?.ignoreBOM);
  }

  decode(input: ArrayBufferLike | ArrayBufferView = new ArrayBuffer(0), options?: { stream?: boolean }): string {
    const bytes = joined(this.waiting, bytesOf(input));
    const isStream = Boolean(options?.stream);
    const [whole, isFaulty, waiting] =
      this.encoding === "utf-8" ? utf8(bytes) : this.encoding === "windows-1252" ? latin1(bytes) : utf16(bytes, this.encoding);
    const isCutOff = waiting > 0 && !isStream;
    const skipsMark = !this.hasBegun && !this.ignoreBOM && whole.startsWith("\ufeff");
    this.waiting = isStream ? [...bytes.subarray(bytes.length - waiting)] : [];
    this.hasBegun = isStream && (this.hasBegun || whole !== "");
    if (this.fatal && (isFaulty || isCutOff)) throw new TypeError(`the bytes are not valid ${this.encoding}`);
    return (skipsMark ? whole.slice(1) : whole) + (isCutOff ? "\ufffd" : "");
  }
}

function bytesOf(input: unknown): Uint8Array {
  if (ArrayBuffer.isView(input)) return new Uint8Array(input.buffer, input.byteOffset, input.byteLength);
  if (input instanceof ArrayBuffer || input instanceof SharedArrayBuffer) return new Uint8Array(input);
  throw new TypeError("decode takes an ArrayBuffer or a view of one");
}

function joined(first: number[], rest: Uint8Array): Uint8Array {
  if (first.length === 0) return rest;
  const bytes = new Uint8Array(first.length + rest.length);
  bytes.set(first);
  bytes.set(rest, first.length);
  return bytes;
}

function utf8(bytes: Uint8Array): Decoded {
  // The engine takes surrogates, whose bytes are longer than those of the character that two of them make.
  const quick = engine.decode(bytes);
  if (!quick.includes("\ufffd") && quick.isWellFormed() && engine.encode(quick).length === bytes.length) return [quick, false, 0];
  const parts: string[] = [];
  let [start, at, waiting] = [0, 0, 0];
  while (at < bytes.length) {
    const first = bytes[at] as number;
    const wanted = first < 0x80 ? 1 : first < 0xc2 || first > 0xf4 ? 0 : first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
    let low = first === 0xe0 ? 0xa0 : first === 0xf0 ? 0x90 : 0x80;
    let high = first === 0xed ? 0x9f : first === 0xf4 ? 0x8f : 0xbf;
    let length = 1;
    for (; length < wanted && (bytes[at + length] ?? 0) >= low && (bytes[at + length] ?? 0) <= high; length++) [low, high] = [0x80, 0xbf];
    if (length < wanted && at + length === bytes.length) waiting = length;
    else if (length !== wanted) {
      parts.push(engine.decode(bytes.subarray(start, at)));
      start = at + length;
    }
    at += length;
  }
  parts.push(engine.decode(bytes.subarray(start, at - waiting)));
  return [parts.join("\ufffd"), parts.length > 1, waiting];
}

function utf16(bytes: Uint8Array, encoding: string): Decoded {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const units = Array.from({ length: bytes.length >> 1 }, (_, index) => view.getUint16(2 * index, encoding === "utf-16le"));
  const isHalf = ((units.at(-1) ?? 0) & 0xfc00) === 0xd800;
  const text = (isHalf ? units.slice(0, -1) : units).map((unit) => String.fromCharCode(unit)).join("");
  return [text.toWellFormed(), !text.isWellFormed(), (bytes.length & 1) + (isHalf ? 2 : 0)];
}

function latin1(bytes: Uint8Array): Decoded {
  return [Array.from(bytes, (byte) => WINDOWS[byte - 0x80] ?? String.fromCharCode(byte)).join(""), false, 0];
}
