// Reads the varints and the bit stream of a state frame. Reading past the end throws, so corrupt data cannot cause an endless loop.

const WIDTHS = [0, 2, 5, 9, 13, 18, 32];

export class DamagedFrame extends Error {
  constructor(why: string) {
    super(`a frame of synced state is damaged: ${why}`);
  }
}

export class Reader {
  /** How many bits have been read. */
  at = 0;
  readonly #bytes: Uint8Array;
  readonly #end: number;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#end = bytes.length * 8;
  }

  /** How many bits are left. */
  get left(): number {
    return this.#end - this.at;
  }

  bit(): number {
    const at = this.#skip(1);
    return ((this.#bytes[at >>> 3] as number) >> (at & 7)) & 1;
  }

  /** Reads up to 32 bits as a signed word. */
  bits(width: number): number {
    const at = this.#skip(width);
    let index = at >>> 3;
    let word = (this.#bytes[index] as number) >> (at & 7);
    for (let have = 8 - (at & 7); have < width; have += 8) word |= (this.#bytes[++index] as number) << have;
    return width === 32 ? word : word & ((1 << width) - 1);
  }

  varint(): number {
    let value = 0;
    for (let unit = 1; unit < 2 ** 64; unit *= 128) {
      const byte = this.bits(8);
      value += (byte & 127) * unit;
      if (byte < 128) return value;
    }
    throw new DamagedFrame("a varint is too long");
  }

  /** Reads an exp-Golomb code. */
  count(): number {
    let zeros = 0;
    while (!this.bit()) if (++zeros > 30) throw new DamagedFrame("a count is too large");
    return zeros ? (1 << zeros) + this.bits(zeros) - 1 : 0;
  }

  /** Reads a variable-length signed integer, which has one of seven bit widths. */
  number(): number {
    const bytes = this.#bytes;
    const index = this.at >>> 3;
    const pair = (bytes[index] as number) | (index + 1 < bytes.length ? (bytes[index + 1] as number) << 8 : 0);
    // The width is given by up to six ones.
    const zeros = ~(pair >> (this.at & 7)) | 64;
    const ones = 31 - Math.clz32(zeros & -zeros);
    this.#skip(Math.min(ones + 1, 6));
    if (!ones) return 0;
    const zigzag = this.bits(WIDTHS[ones] as number);
    return (zigzag >>> 1) ^ -(zigzag & 1);
  }

  blob(): Uint8Array {
    const length = this.count();
    if (length * 8 > this.left) throw new DamagedFrame("a text is longer than the frame");
    const blob = new Uint8Array(length);
    for (let index = 0; index < length; index++) blob[index] = this.bits(8);
    return blob;
  }

  /** Advances the read position by `width` bits, and returns the previous position. */
  #skip(width: number): number {
    const { at } = this;
    if (at + width > this.#end) throw new DamagedFrame("it ends too early");
    this.at = at + width;
    return at;
  }
}

export function writeVarint(value: number, bytes: number[]): void {
  for (; value >= 128; value = Math.floor(value / 128)) bytes.push((value % 128) | 128);
  bytes.push(value);
}
