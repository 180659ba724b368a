// Implements the methods with `locale` in their names for one locale: American English in UTC. The engine has no `Intl` data, and its own
// methods ignore their arguments. These warn about each argument that they cannot honour, as does the build where it sees one.

import { GLOBALS, LOCALE_CALLS, type LocaleCall } from "./facts.ts";
import { caller, withOrigins } from "./origins.ts";

type Options = Record<string, unknown> | undefined;

/** The languages that sort as English does. */
const SORTS_ALIKE = /^(en|de|fr|it|nl|pt|id|ms|ga|ca|sw|und)(-(?!CA$)[A-Z]{2})?$|^en-CA$/i;
const ENGLISH = /^en(-US)?$/i;

/** The characters that sort before digits and letters, in Unicode collation order. Those before the backtick are punctuation. */
const SIGNS = "\t\n\v\f\r _-,;:!?.'\"()[]{}@*/\\&#%`^+<=>|~$";
const PUNCTUATION_LEN = SIGNS.indexOf("`");

/** The common accents in the order of Unicode's collation. */
const ACCENTS = "\u0301\u0300\u0306\u0302\u030c\u030a\u0308\u030b\u0303\u0307\u0338\u0327\u0328\u0304\u0335";

/** Letters that sort as base letters with an accent, although Unicode does not decompose them. */
const LETTERS: Record<string, string> = {
  ...{ ß: "s\u036fs", æ: "a\u036fe", œ: "o\u036fe", ø: "o\u0338", ł: "l\u0335", đ: "d\u0335", ħ: "h\u0335", ð: "d\u036f", ς: "σ" },
};

/** A collation key: the weights of a string's letters, of their accents and of their case, which are compared in that order. */
type Key = [letters: number[], accents: number[], cases: number[]];

function keyOf(text: string, options: Options): Key {
  const [letters, accents, cases]: Key = [[], [], []];
  // Short i is a letter of its own.
  const plain = /^[ -~]*$/.test(text) ? text : text.normalize("NFKD").replace(/[иИ]\u0306/g, (letter) => letter.normalize());
  for (const unit of options?.numeric ? (plain.match(/\d+|./gsu) ?? []) : plain) {
    const lower = unit.toLowerCase();
    for (const char of options?.numeric && /\d/.test(unit) ? [unit] : (LETTERS[lower] ?? lower)) {
      const [code, sign] = [char.codePointAt(0) ?? 0, SIGNS.indexOf(char)];
      if (code >= 0x300 && code < 0x370) {
        accents.push(ACCENTS.indexOf(char) + 1 || code);
        continue;
      }
      if (sign < 0 ? code < 0x20 || code === 0x7f : options?.ignorePunctuation && sign < PUNCTUATION_LEN) continue;
      // Currencies come after all other symbols.
      if (sign >= 0) letters.push(char === "$" ? 0x1fffff : sign);
      else if (code >= 0x30 && code <= 0x39 && options?.numeric) {
        const digits = char.replace(/^0+(?=.)/, "");
        letters.push(0x200030, digits.length, ...Array.from(digits, Number));
      } else letters.push(code < 0x80 || /[\p{L}\p{N}\p{M}]/u.test(char) ? 0x200000 + code : code);
      accents.push(0);
      cases.push(Number((unit !== lower) !== (options?.caseFirst === "upper")));
    }
  }
  return [letters, accents, cases];
}

function compareLists(one: number[], other: number[]): number {
  for (let at = 0; at < one.length && at < other.length; at++) {
    if (one[at] !== other[at]) return Math.sign((one[at] as number) - (other[at] as number));
  }
  return Math.sign(one.length - other.length);
}

function compare(one: string, other: string, options: Options): number {
  // Most names are of letters, digits and spaces, which are in order but for their case.
  if (!options && /^[ \da-zA-Z]*$/.test(one + other)) {
    const [first, second] = [one.toLowerCase(), other.toLowerCase()];
    return first !== second ? (first < second ? -1 : 1) : one === other ? 0 : one > other ? -1 : 1;
  }
  const [first, second, sensitivity = "variant"] = [keyOf(one, options), keyOf(other, options), options?.sensitivity];
  return (
    compareLists(first[0], second[0]) ||
    (sensitivity === "variant" || sensitivity === "accent" ? compareLists(first[1], second[1]) : 0) ||
    (sensitivity === "variant" || sensitivity === "case" ? compareLists(first[2], second[2]) : 0)
  );
}

/** Formats a number like `toLocaleString` in American English. It rounds half away from zero, by the digits that `String` shows. */
function formatNumber(value: number | bigint, options: Options): string {
  const sign = value < 0 || Object.is(value, -0) ? "-" : "";
  if (typeof value === "number" && !Number.isFinite(value)) return Number.isNaN(value) ? "NaN" : `${sign}∞`;
  const isPercent = options?.style === "percent";
  const least = Number(options?.minimumFractionDigits ?? 0);
  const most = Number(options?.maximumFractionDigits ?? Math.max(least, isPercent ? 0 : 3));
  if (!(least >= 0 && least <= most && most <= 100)) throw new RangeError("the fraction digits are from 0 to 100, the minimum first");
  const [, whole = "", fraction = "", exponent = "0"] = /(\d+)\.?(\d*)(?:e(.*))?/.exec(String(value)) ?? [];
  const shift = Number(exponent) - fraction.length + most + (isPercent ? 2 : 0);
  const [digits, scale] = [BigInt(whole + fraction), 10n ** BigInt(Math.abs(shift))];
  const rounded = String(shift >= 0 ? digits * scale : (digits + scale / 2n) / scale);
  const padded = rounded.padStart(most + Number(options?.minimumIntegerDigits ?? 1), "0");
  const [before, after] = [
    padded.slice(0, padded.length - most),
    padded
      .slice(padded.length - most)
      .replace(/0+$/, "")
      .padEnd(least, "0"),
  ];
  const grouped = options?.useGrouping === false ? before : before.replace(/\B(?=(\d{3})+$)/g, ",");
  return `${sign}${grouped}${after && `.${after}`}${isPercent ? "%" : ""}`;
}

const two = (number: number): string => String(number).padStart(2, "0");
const day = (date: Date): string => `${date.getUTCMonth() + 1}/${date.getUTCDate()}/${date.getUTCFullYear()}`;
const time = (date: Date): string =>
  `${date.getUTCHours() % 12 || 12}:${two(date.getUTCMinutes())}:${two(date.getUTCSeconds())} ${date.getUTCHours() < 12 ? "AM" : "PM"}`;

/** The locales and options that a method supports. Each option lists its supported values; an empty list means all of them. */
type Honoured = [locales: RegExp, options: Record<string, unknown[]>];

const COLLATION = { numeric: [], sensitivity: [], caseFirst: [], ignorePunctuation: [], localeMatcher: [], usage: ["sort"] };
const DIGITS = { minimumFractionDigits: [], maximumFractionDigits: [], minimumIntegerDigits: [] };
const SORTING: Honoured = [SORTS_ALIKE, COLLATION];
const CASES: Honoured = [/^(?!(tr|az|lt|el)(-|$))/i, {}];
const NUMBERS: Honoured = [ENGLISH, { ...DIGITS, useGrouping: [true, false], style: ["decimal", "percent"] }];
const DATES: Honoured = [ENGLISH, { timeZone: ["UTC"] }];

const ONLY_ENGLISH = "a match has no Intl, and only American English in UTC";

function ignoredOf([supported, known]: Honoured, locale: unknown, options: Options): string[] {
  const ignored = Object.entries(options ?? {})
    .filter(([key, value]) => value !== undefined && !(Object.hasOwn(known, key) && (!known[key]?.length || known[key].includes(value))))
    .map(([key]) => `the option ${key}`);
  if (locale !== undefined && !supported.test(String(locale))) ignored.unshift(`the locale ${locale}`);
  return ignored;
}

/** Describes what a locale call that the build has found would ignore or fail at. Undefined if it is fully supported. */
function faultOf([name, locale, options]: LocaleCall): string | undefined {
  // The script may have brought its own.
  if (name.startsWith("Intl")) return "Intl" in globalThis ? undefined : `${name} throws when it runs`;
  // The build does not know whether a number or a date is formatted.
  const either: Honoured = [ENGLISH, { ...NUMBERS[1], ...DATES[1] }];
  const honoured = name === "localeCompare" ? SORTING : name.endsWith("Case") ? CASES : name === "toLocaleString" ? either : DATES;
  const ignored = ignoredOf(honoured, locale || undefined, options || undefined);
  if (ignored.length > 0) return `${name} ignores ${ignored.join(" and ")}`;
  if (locale === null || options === null)
    return `${name} may ignore its ${locale === null ? "locale" : "options"}, which the build cannot see`;
}

/** The most locale calls in the author's files that get a warning of their own. */
const CALLS_SHOWN_MAX = 10;

/**
 * Returns the build's warnings about locale calls that may give a different result than in a browser: one for each call in the author's
 * files, and one for each package with such calls.
 */
export function localeWarnings(): string[] {
  const [own, packages] = [[] as string[], new Map<string, [first: string, count: number]>()];
  for (const [place, inPackage, ...call] of LOCALE_CALLS) {
    const fault = faultOf(call);
    if (!fault || (!inPackage && call[0].startsWith("Intl") && GLOBALS.Intl === place)) continue;
    const [first = `${place}: warning: in the package ${inPackage}, ${fault}`, count = 0] = packages.get(inPackage) ?? [];
    if (inPackage) packages.set(inPackage, [first, count + 1]);
    else own.push(`${place}: warning: ${fault}: ${ONLY_ENGLISH}. Send the value, and format it in the page`);
  }
  const more = own.splice(CALLS_SHOWN_MAX).length;
  if (more > 0) own.push(`warning: and ${more} more calls with a locale`);
  return [...own, ...packages.values().map(([first, count]) => `${first}${count > 1 ? ` (and ${count - 1} more)` : ""}: ${ONLY_ENGLISH}`)];
}

/** Replaces the engine's locale methods, such as `localeCompare` and `toLocaleString`, with those of this file. */
export function installLocale(warn: (line: string) => void): void {
  const warned = new Set<string>();

  function check(method: string, honoured: Honoured, locales: unknown, options?: Options): void {
    if (locales === undefined && options === undefined) return;
    const ignored = ignoredOf(honoured, [locales].flat()[0], options);
    const words = `${method} ignores ${ignored.join(" and ")}: ${ONLY_ENGLISH}`;
    if (ignored.length === 0 || warned.has(words) || warned.size >= 100) return;
    warned.add(words);
    warn(withOrigins(`${caller()}: warning: ${words}`));
  }

  function define(prototype: object, methods: object): void {
    for (const [name, value] of Object.entries(methods))
      Object.defineProperty(prototype, name, { value, writable: true, configurable: true });
  }

  define(String.prototype, {
    localeCompare(this: string, other: unknown, locales?: unknown, options?: Options): number {
      check("localeCompare", SORTING, locales, options);
      return compare(String(this), String(other), options);
    },
    toLocaleLowerCase(this: string, locales?: unknown): string {
      check("toLocaleLowerCase", CASES, locales);
      return String(this).toLowerCase();
    },
    toLocaleUpperCase(this: string, locales?: unknown): string {
      check("toLocaleUpperCase", CASES, locales);
      return String(this).toUpperCase();
    },
  });

  for (const prototype of [Number.prototype, BigInt.prototype]) {
    define(prototype, {
      toLocaleString(this: number | bigint, locales?: unknown, options?: Options): string {
        check("toLocaleString", NUMBERS, locales, options);
        return formatNumber(this.valueOf(), options);
      },
    });
  }

  for (const prototype of [Array.prototype, Object.getPrototypeOf(Int8Array.prototype)]) {
    define(prototype, {
      toLocaleString(this: ArrayLike<number | undefined>, locales?: string, options?: object): string {
        return Array.from(this, (item) => item?.toLocaleString(locales, options) ?? "").join(",");
      },
    });
  }

  const dates = { toLocaleDateString: day, toLocaleTimeString: time, toLocaleString: (date: Date) => `${day(date)}, ${time(date)}` };
  for (const [name, format] of Object.entries(dates)) {
    define(Date.prototype, {
      [name](this: Date, locales?: unknown, options?: Options): string {
        check(name, DATES, locales, options);
        return Number.isNaN(this.getTime()) ? "Invalid Date" : format(this);
      },
    });
  }
}
