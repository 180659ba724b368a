// Validates clients' inputs against `static inputs`, and copies the schema's fields. No input makes it throw: it recurses only as deep as
// the schema, and checks a collection's length before its items. It rounds only `rounded()` numbers, as a page does to predict.

import { fitOf, lengthOf, listed } from "./fitting.ts";
import type { Host } from "./host.ts";
import { declareInputs, type RecordStruct, rounderOf } from "./input-schema.ts";
import type { Parts, Row, Type } from "./schema.ts";
import { report, UNLOGGED } from "./trouble.ts";

/**
 * The maximum length of a text or of bytes in a field without `max()`. `ITEMS_MAX` is the limit for a collection without `max()`, and
 * `KEY_MAX` for a map's text keys.
 */
const TEXT_MAX = 4_096;
const ITEMS_MAX = 1_024;
const KEY_MAX = 256;

/** How far a number may exceed a bound of 1, scaled up for larger bounds. It is two steps of a 32-bit float, as many clients use. */
const ROUNDING = 2 ** -22;

const TEXT_SHOWN_MAX = 40;

/** Validates a parsed JSON value. Returns a copy of it, or `MISFIT` if it does not fit the schema. */
type Check = (value: unknown) => unknown;

export const MISFIT = Symbol();

export class Inputs {
  /** Why the last input that was dropped did not fit. */
  reason = "";
  /** The schema of the input types that are sent packed, as JSON for the manifest. `records` has the same types for the engine. */
  readonly schema: string;
  readonly records: RecordStruct[];
  /** The path of the field that did not fit. It is built only from names in the schema, so a player cannot make `#told` grow. */
  #place = "";
  #told: Set<string> | undefined;
  readonly #check: Check;

  private constructor(
    type: Type,
    private readonly host: Pick<Host, "log">,
  ) {
    this.#check = this.#checkOf(type, "input");
    [this.schema, this.records] = declareInputs((type.parts.variants ?? []).map(([key, variant]) => [tagsOf(key)[0], variant]));
  }

  /** Creates a match class's validator. Undefined unless `static inputs` is a schema, as a class may use that name otherwise. */
  static of(logic: object, codec: string, host: Pick<Host, "log">): Inputs | undefined {
    const type: unknown = Reflect.get(logic, "inputs");
    if (!isType(type)) {
      if (isObject(type) && Object.values(type).some(isType))
        throw new TypeError("`static inputs` must be one schema: write t.tagged({ … })");
      return undefined;
    }
    if (codec !== "json") throw new TypeError("`static inputs` checks JSON, and cannot be used with the codec binary");
    return new Inputs(type, host);
  }

  /** Validates a seat's input. Returns the copy to pass to the match's `message` method, or reports the input and returns `MISFIT`. */
  check(seat: number, input: unknown): unknown {
    const checked = this.#check(input);
    if (checked === MISFIT) this.#tell(seat);
    return checked;
  }

  /** Drops an input that could not be parsed. */
  unread(seat: number): void {
    this.#place = "";
    this.reason = "input is nested too deeply, or is no JSON";
    this.#tell(seat);
  }

  #tell(seat: number): void {
    this.#told ??= new Set();
    const example = `an input of seat ${seat} is dropped: ${this.reason}`;
    if (this.#told.has(this.#place)) report(this.host, "input_misfit", this.#place, example, UNLOGGED);
    else report(this.host, "input_misfit", this.#place, `${example}. This is logged once for each field`);
    this.#told.add(this.#place);
  }

  /** Reports a field that the schema lacks, and returns whether there is one. */
  #tellUnknown(place: string, value: Row, known: string[]): boolean {
    for (const name in value) {
      if (known.includes(name)) continue;
      const example = `${place} has the field ${shown(name)}, which \`static inputs\` lacks, so \`message\` does not get it`;
      report(this.host, "value_lost", place, example, UNLOGGED);
      return true;
    }
    return false;
  }

  #misfit(place: string, value: unknown, wanted: string): typeof MISFIT {
    this.#place = place;
    this.reason = `${place} is ${shown(value)}, not ${wanted}`;
    return MISFIT;
  }

  #checkOf(type: Type, place: string): Check {
    const check = this.#presentOf(type, place);
    const { isOptional, preset } = type.parts;
    if (!isOptional && !preset) return check;
    // JSON writes NaN as null, so that is no way to ask for a default.
    return (value) => (value === undefined ? type.initial() : value === null && isOptional ? undefined : check(value));
  }

  #presentOf(type: Type, place: string): Check {
    const { kind, fields, variants, item, isViewers } = type.parts;
    if (kind === "local" || isViewers) throw new TypeError(`in \`static inputs\`, ${place} is a t.local or t.viewers, which is never sent`);
    if (variants) return this.#taggedOf(variants, place);
    if (fields) return this.#structOf(fields, place);
    if (kind === "map") return this.#mapOf(type, place);
    if (item || kind === "bytes") return this.#listOf(type, place);
    const [fits, wanted] = fitOf(type.parts, TEXT_MAX);
    const check: Check = (value) => {
      if (fits(value)) return value;
      const bound = boundNear(type.parts, value);
      return fits(bound) ? bound : this.#misfit(place, value, wanted);
    };
    if (!type.parts.isRounded) return check;
    const round = rounderOf(type.parts);
    return (value) => {
      const checked = check(value);
      return checked === MISFIT ? checked : round(checked as number);
    };
  }

  #taggedOf(variants: [string, Type][], place: string): Check {
    const checks = new Map<unknown, Check>();
    for (const [key, { parts }] of variants) {
      for (const tag of tagsOf(key)) checks.set(tag, this.#structOf(parts.fields ?? [], `${place}(${key})`, tag));
    }
    const [tagPlace, wanted] = [`${place}.type`, `one of ${listed(variants.map(([key]) => key))}`];
    return (value) => {
      if (!isObject(value)) return this.#misfit(place, value, "an object with a type");
      const check = checks.get(value.type);
      return check ? check(value) : this.#misfit(tagPlace, value.type, wanted);
    };
  }

  #structOf(fields: [string, Type][], place: string, tag?: string | number): Check {
    const [names, checks] = [fields.map(([name]) => name), fields.map(([name, type]) => this.#checkOf(type, `${place}.${name}`))];
    const known = tag === undefined ? names : ["type", ...names];
    // A client may send the field with each input.
    let isUnknownTold = false;
    return (value) => {
      if (tag === undefined && !isObject(value)) return this.#misfit(place, value, "an object");
      const copy: Row = tag === undefined ? {} : { type: tag };
      for (let at = 0; at < names.length; at++) {
        const given = (value as Row)[names[at]];
        // JSON has no functions: this is one that all objects inherit, such as `constructor`.
        const isInherited = typeof given === "function";
        const checked = checks[at](isInherited ? undefined : given);
        if (checked === MISFIT) return MISFIT;
        if (checked !== undefined || isInherited) copy[names[at]] = checked;
      }
      if (!isUnknownTold) isUnknownTold = this.#tellUnknown(place, value as Row, known);
      return copy;
    };
  }

  /** Builds the validator of a list, a set or bytes, all of which are arrays in JSON. */
  #listOf({ parts }: Type, place: string): Check {
    const { kind, item } = parts;
    const [fits, length] = item ? lengthOf(parts, ITEMS_MAX, "items") : lengthOf(parts, TEXT_MAX, "bytes");
    const [isByte, byte] = fitOf({ kind: "int", min: 0, max: 255 });
    const check: Check = item ? this.#checkOf(item, `${place}[]`) : (one) => (isByte(one) ? one : this.#misfit(`${place}[]`, one, byte));
    return (value) => {
      if (!Array.isArray(value) || !fits(value.length)) return this.#misfit(place, value, `an array${length}`);
      const copy: unknown[] = [];
      for (let at = 0; at < value.length; at++) {
        copy.push(check(value[at]));
        if (copy[at] === MISFIT) return MISFIT;
      }
      if (kind !== "set") return item ? copy : Uint8Array.from(copy as number[]);
      const set = new Set(copy);
      return fits(set.size) ? set : this.#misfit(place, [...set], `an array${length} that differ`);
    };
  }

  /** Builds the validator of a map, which is an object in JSON. */
  #mapOf({ parts }: Type, place: string): Check {
    const [fits, length] = lengthOf(parts, ITEMS_MAX, "keys");
    const hasTexts = parts.key === "text";
    const [isKey, wanted] = fitOf(hasTexts ? { kind: "text" } : { kind: "int", min: parts.key === "seat" ? 0 : undefined }, KEY_MAX);
    const check = this.#checkOf(parts.item as Type, `${place}[]`);
    return (value) => {
      const names = isObject(value) && Object.keys(value);
      if (!names || !fits(names.length)) return this.#misfit(place, value, `an object${length}`);
      const copy = new Map();
      for (const name of names) {
        const key = hasTexts || String(Number(name)) !== name ? name : Number(name);
        if (!isKey(key)) return this.#misfit(`a key of ${place}`, name, wanted);
        const checked = check((value as Row)[name]);
        if (checked === MISFIT) return MISFIT;
        copy.set(key, checked);
      }
      return copy;
    };
  }
}

/** Returns the `min` or `max` that `value` exceeds only by a rounding error, or undefined. */
function boundNear({ kind, min, max }: Parts, value: unknown): number | undefined {
  if (kind === "int" || typeof value !== "number") return undefined;
  const bound = min !== undefined && value < min ? min : max;
  return bound !== undefined && Math.abs(value - bound) <= ROUNDING * Math.max(1, Math.abs(bound)) ? bound : undefined;
}

/**
 * Returns the values of an input's `type` that match a key of `t.tagged`. A numeric key matches both the number and the string, because a
 * numeric enum's member cannot be told from a string of digits.
 */
function tagsOf(key: string): (string | number)[] {
  return String(Number(key)) === key && Number.isFinite(Number(key)) ? [Number(key), key] : [key];
}

function isType(value: unknown): value is Type {
  return isObject(value) && isObject(value.parts) && typeof value.initial === "function";
}

function isObject(value: unknown): value is Row {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Formats a value that a player sent for the log: short, on one line, and with control characters escaped. */
function shown(value: unknown): string {
  if (value === undefined) return "missing";
  if (Array.isArray(value)) return `an array of ${value.length}`;
  if (isObject(value)) return `an object of ${Object.keys(value).length} keys`;
  if (typeof value !== "string") return String(value);
  const escaped = (sign: string): string => `\\u{${sign.codePointAt(0)?.toString(16)}}`;
  const start = JSON.stringify(value.slice(0, TEXT_SHOWN_MAX)).replace(/[\p{C}\p{Zl}\p{Zp}]/gu, escaped);
  return value.length > TEXT_SHOWN_MAX ? `${start}… (${value.length} characters)` : start;
}
