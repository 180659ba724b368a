// Bit-packs a match's inputs using the input schema that the node has offered (docs/reference/protocol.md). Each frame is a delta from the
// previous one, so every frame that is produced must be sent. This file imports nothing, and Node.js runs it as it is.

interface Field {
  name: string;
  kind: "bool" | "enum" | "int" | "number" | "struct";
  optional: boolean;
  values: unknown[];
  fields: Field[];
  min: number;
  max: number;
  /** The field's quantization: `scale` steps per `unit`. */
  scale: number;
  unit: number;
  round: "" | "grid" | "float";
  /** The value that was sent last. For an enum, its index. */
  last: number;
}

type Struct = Record<string, unknown>;

/** The frame kind with which a node offers an input schema. */
export const OFFER = 6;

const [FIRST, PACKED] = [1, 4];
const [FLOAT, DOUBLE] = [6, 7];
const DECIMALS = [1, 10, 100, 1e3, 1e4, 1e5];
const WIDTHS = [0, 2, 5, 9, 13, 18, 32];
const NUMBER_LIMIT = 1e15;
const STEPS_LIMIT = 2 ** 30;

// A type has at most 36 fields of 69 bits.
const bytes = new Uint8Array(512);
const floats = new DataView(new ArrayBuffer(8));
let bitsUsed = 0;

export class Packer {
  readonly #channel: number;
  readonly #offer: number;
  readonly #tags: unknown[];
  readonly #types: Field[][];
  #isFirst = true;
  #received = 0;
  #n = 0;
  #shown = 0;

  /** `offer` and `schema` come from the node's offer frame, whose body is the byte `offer` followed by the schema's text. */
  constructor(channel: number, offer: number, schema: string) {
    const types: { type: unknown; fields: Field[] }[] = JSON.parse(schema);
    this.#channel = channel;
    this.#offer = offer;
    this.#tags = types.map(({ type }) => type);
    this.#types = types.map(({ fields }) => fields.map(filled));
  }

  /** Rounds the input's `rounded()` fields in place, and returns whether `pack` takes it. Any other input travels as JSON. */
  prepare(input: unknown): boolean {
    const fields = this.#types[this.#tags.indexOf((input as Struct | undefined)?.type)];
    return !!fields && prepare(fields, input, 1);
  }

  /**
   * Encodes an input that `prepare` has accepted. `received` is the number of state frames received on the channel, and `shown` is the
   * match time on screen, in whole ms.
   */
  pack(input: unknown, received: number, n: number, shown?: number): Uint8Array {
    bitsUsed = 0;
    putBits(0xc1, 8);
    putVarint(this.#channel * 8 + PACKED + (this.#isFirst ? FIRST : 0));
    if (this.#isFirst) putBits(this.#offer, 8);
    this.#isFirst = false;
    this.#received = putCounter(received, this.#received);
    this.#n = putCounter(n, this.#n);
    putBits(+(shown !== undefined), 1);
    if (shown !== undefined) this.#shown = putCounter(shown, this.#shown);
    const type = this.#tags.indexOf((input as Struct).type);
    putCount(type);
    putFields(this.#types[type] as Field[], input as Struct);
    return bytes.slice(0, (bitsUsed + 7) >> 3);
  }
}

function filled(field: Field): Field {
  const { name, kind, optional = false, values = [], fields = [], scale = 1, unit = 1, round = "" } = field;
  const { min = -NUMBER_LIMIT, max = NUMBER_LIMIT } = field;
  return { name, kind, optional, values, fields: fields.map(filled), min, max, scale, unit, round, last: 0 };
}

/**
 * Rounds the fields of `given` in place, and returns whether it fits the schema. `known` is the number of keys that are expected besides
 * `fields`, such as `type`.
 */
function prepare(fields: Field[], given: unknown, known: number): boolean {
  if (typeof given !== "object" || !given || Array.isArray(given)) return false;
  let fits = true;
  for (const field of fields) {
    const { name, kind } = field;
    let value = (given as Struct)[name];
    if (value === undefined) {
      fits &&= field.optional;
      continue;
    }
    known++;
    if (field.round && typeof value === "number") value = (given as Struct)[name] = rounded(field, value);
    if (kind === "struct") fits = prepare(field.fields, value, 0) && fits;
    else if (kind === "bool") fits &&= typeof value === "boolean";
    else if (kind === "enum") fits &&= field.values.includes(value);
    else fits &&= typeof value === "number" && Math.abs(value) < NUMBER_LIMIT;
  }
  for (const _ in given) known--;
  return fits && !known;
}

function rounded({ round, min, max, scale, unit }: Field, value: number): number {
  const steps = Math.floor((value * scale) / unit + 0.5);
  if (!(value >= min && value <= max && Math.abs(steps) < STEPS_LIMIT)) return value;
  return Math.min(Math.max(round === "float" ? Math.fround(value) : (steps * unit) / scale, min), max) + 0;
}

function putFields(fields: Field[], struct: Struct): void {
  for (const field of fields) {
    const { kind } = field;
    const given = struct[field.name];
    if (field.optional) putBits(+(given !== undefined), 1);
    if (given === undefined) continue;
    if (kind === "struct") putFields(field.fields, given as Struct);
    else if (kind === "bool") putBits(+(given as boolean), 1);
    else {
      const value = kind === "enum" ? field.values.indexOf(given) : (given as number);
      putBits(+(value !== field.last), 1);
      if (value === field.last) continue;
      if (kind === "enum") putCount(value);
      else putValue(field, value);
      field.last = value;
    }
  }
}

/** Writes a number in the first encoding that represents it exactly. */
function putValue(field: Field, value: number): void {
  for (let form = 0; form < FLOAT; form++) {
    const scale = form ? (DECIMALS[form] as number) : field.scale;
    const unit = form ? 1 : field.unit;
    const steps = stepsOf(value, scale, unit);
    if ((steps * unit) / scale !== value) continue;
    putBits(form, 3);
    return putNumber(steps - stepsOf(field.last, scale, unit));
  }
  const isFloat = Math.fround(value) === value;
  putBits(isFloat ? FLOAT : DOUBLE, 3);
  if (isFloat) floats.setFloat32(0, value, true);
  else floats.setFloat64(0, value, true);
  for (let at = 0; at < (isFloat ? 4 : 8); at++) putBits(floats.getUint8(at), 8);
}

function stepsOf(value: number, scale: number, unit: number): number {
  const steps = Math.floor((value * scale) / unit + 0.5);
  return Math.abs(steps) < STEPS_LIMIT ? steps : 0;
}

function putCounter(value: number, last: number): number {
  const more = value - last;
  if (more === 1) putBits(0, 1);
  else if (more >= 0 && more < 64) putBits(more * 4 + 1, 8);
  else {
    putBits(3, 2);
    putVarint(value);
  }
  return value;
}

function putVarint(value: number): void {
  for (; value >= 128; value = Math.floor(value / 128)) putBits((value % 128) | 128, 8);
  putBits(value, 8);
}

function putCount(count: number): void {
  const zeros = 31 - Math.clz32(count + 1);
  putBits(1 << zeros, zeros + 1);
  putBits(count + 1, zeros);
}

function putNumber(number: number): void {
  const zigzag = (number << 1) ^ (number >> 31);
  let ones = 0;
  while ((WIDTHS[ones] as number) < 32 - Math.clz32(zigzag)) ones++;
  putBits((1 << ones) - 1, Math.min(ones + 1, 6));
  putBits(zigzag, WIDTHS[ones] as number);
}

/** Writes the lowest bits of a word. */
function putBits(word: number, width: number): void {
  while (width > 0) {
    const used = bitsUsed & 7;
    const taken = Math.min(width, 8 - used);
    bytes[bitsUsed >> 3] = (used ? (bytes[bitsUsed >> 3] as number) : 0) | ((word & ((1 << taken) - 1)) << used);
    word >>= taken;
    width -= taken;
    bitsUsed += taken;
  }
}
