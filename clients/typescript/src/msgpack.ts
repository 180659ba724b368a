// Encodes and decodes the protocol's MessagePack subset: no extension types. Its integers are below 2^53, so they decode to `number`.

// They are made on first use: React Native has no TextDecoder, and needs none for frames of JSON.
let encoder: TextEncoder | undefined;
let decoder: TextDecoder | undefined;

/** Encodes a string as UTF-8. */
export function encode(text: string): Uint8Array {
  encoder ??= new TextEncoder();
  return encoder.encode(text);
}

/** Decodes UTF-8 to a string. */
export function decode(bytes: Uint8Array): string {
  decoder ??= new TextDecoder();
  return decoder.decode(bytes);
}

/** Returns `value` as MessagePack. Fields that are undefined are left out. */
export function pack(value: unknown): Uint8Array {
  const parts: ArrayLike<number>[] = [];
  /** Writes the type byte `kind`, followed by `number` in `size` big-endian bytes. */
  const fixed = (kind: number, size: number, number: number) => {
    const bytes = [kind];
    while (size--) bytes.push(Math.floor(number / 256 ** size) & 0xff);
    parts.push(bytes);
  };
  /**
   * Writes a type byte and a length. A length up to `shortMax` is packed into the type byte `short`; a larger one follows in 1, 2 or 4
   * bytes. `kind` is the type byte of the 2-byte form. Arrays and maps have no 1-byte form.
   */
  const head = (length: number, kind: number, short = 0, shortMax = -1) => {
    if (length <= shortMax) parts.push([short | length]);
    else if (length < 0x100 && kind < 0xdc) fixed(kind - 1, 1, length);
    else if (length < 0x10000) fixed(kind, 2, length);
    else fixed(kind + 1, 4, length);
  };
  const write = (value: unknown): void => {
    if (value === null || value === undefined) parts.push([0xc0]);
    else if (typeof value === "boolean") parts.push([value ? 0xc3 : 0xc2]);
    else if (typeof value === "number") {
      if (!Number.isSafeInteger(value) || Object.is(value, -0)) {
        const float = new Uint8Array(8);
        new DataView(float.buffer).setFloat64(0, value);
        parts.push([0xcb], float);
      } else if (value >= -32 && value < 0) parts.push([value & 0xff]);
      else if (value < 0 || value >= 2 ** 32) fixed(value < 0 ? 0xd3 : 0xcf, 8, value);
      // Unsigned integers are written as lengths are.
      else head(value, 0xcd, 0, 127);
    } else if (typeof value === "string") {
      const bytes = encode(value);
      head(bytes.length, 0xda, 0xa0, 31);
      parts.push(bytes);
    } else if (value instanceof Uint8Array) {
      head(value.length, 0xc5);
      parts.push(value);
    } else if (Array.isArray(value)) {
      head(value.length, 0xdc, 0x90, 15);
      for (const item of value) write(item);
    } else if (typeof value === "object") {
      const fields = Object.entries(value).filter(([, field]) => field !== undefined);
      head(fields.length, 0xde, 0x80, 15);
      for (const field of fields) field.forEach(write);
    } else throw new TypeError(`a ${typeof value} cannot be sent`);
  };
  write(value);
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    bytes.set(part, at);
    at += part.length;
  }
  return bytes;
}

/** Decodes MessagePack, and throws if it is malformed. Binary data is returned as a view into `bytes`. */
export function unpack(bytes: Uint8Array): unknown {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let at = 0;
  /** Advances the read position by `size` bytes, and returns the offset of the first of them. */
  const skip = (size: number) => {
    at += size;
    if (at > bytes.length) throw new RangeError("the MessagePack ends too early");
    return at - size;
  };
  const raw = (length: number) => bytes.subarray(skip(length), at);
  /** Reads a big-endian integer of `size` bytes. `high` is the value of any more significant bytes that were already read. */
  const integer = (size: number, high = 0) => {
    while (size--) high = high * 256 + view.getUint8(skip(1));
    return high;
  };
  const list = <T>(length: number, item: () => T) => {
    const items: T[] = [];
    while (length--) items.push(item());
    return items;
  };
  const map = (length: number) => Object.fromEntries(list(length, () => [read(), read()]));
  const read = (): unknown => {
    const kind = integer(1);
    if (kind < 0x80) return kind;
    if (kind < 0x90) return map(kind & 15);
    if (kind < 0xa0) return list(kind & 15, read);
    if (kind < 0xc0) return decode(raw(kind & 31));
    if (kind >= 0xe0) return kind - 0x100;
    if (kind >= 0xde) return map(integer(2 << (kind - 0xde)));
    if (kind >= 0xdc) return list(integer(2 << (kind - 0xdc)), read);
    if (kind >= 0xd9) return decode(raw(integer(1 << (kind - 0xd9))));
    if (kind >= 0xd0 && kind <= 0xd3) return integer((1 << (kind - 0xd0)) - 1, view.getInt8(skip(1)));
    if (kind >= 0xcc && kind <= 0xcf) return integer(1 << (kind - 0xcc));
    if (kind >= 0xc4 && kind <= 0xc6) return raw(integer(1 << (kind - 0xc4)));
    if (kind === 0xcb) return view.getFloat64(skip(8));
    if (kind === 0xca) return view.getFloat32(skip(4));
    if (kind === 0xc2 || kind === 0xc3) return kind === 0xc3;
    if (kind === 0xc0) return null;
    throw new RangeError(`MessagePack of kind ${kind} is not in the protocol`);
  };
  const value = read();
  if (at !== bytes.length) throw new RangeError("more bytes than one value has");
  return value;
}
