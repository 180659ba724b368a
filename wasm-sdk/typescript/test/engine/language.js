// Probes of the language, around the faults that engine/corrections.sh mends. Each returns the hash of all that it has observed.
// biome-ignore-all lint: the constructs that linters advise against are the subject.

import { generator, mixText, neighbour, ofWords } from "./tools.js";

const shown = (_, value) => (typeof value === "bigint" || typeof value === "number" || value === undefined ? `<${String(value)}>` : value);

/** Calls `act`, and returns its result as JSON or the name of the error that it throws. Error messages differ between engines. */
function outcome(act, ...given) {
  try {
    return JSON.stringify(act(...given), shown);
  } catch (error) {
    return error.name;
  }
}

// biome-ignore format: a table
const COMPARISONS = [
  (a, b) => a == b, (a, b) => a != b, (a, b) => a === b, (a, b) => a !== b, (a, b) => a < b, (a, b) => a <= b, (a, b) => a > b,
  (a, b) => a >= b, (a, b) => Object.is(a, b),
];

// biome-ignore format: a table
const SEARCHES = [
  (a, b) => [[a].includes(b), [a].indexOf(b), [a].lastIndexOf(b)], (a, b) => [new Map([[a, 1]]).get(b), new Set([a, b]).size],
  (a, b) => [({ [a]: 1 })[b], b in { [a]: 1 }], (a, b) => { switch (a) { case b: return true; } },
];

/**
 * Returns factories for long strings in several representations. QuickJS stores a concatenation of long strings as a rope. Each factory
 * makes a new value, since reading a rope may flatten it.
 */
function longTexts() {
  const filler = " ".repeat(600);
  const forms = (text) => [
    () => [text, filler].join(""),
    () => text + filler,
    () => `€${text}`.slice(1) + filler,
    () => Object(text + filler),
  ];
  return ["x", "é", "€", "1.5", "9007199254740993"].flatMap(forms);
}

const TYPED_KEYS = [NaN, Infinity, -Infinity, -0, -1, 0, 1, 2, 1.5, 1e21, 1e-7, 2 ** -44, 2 ** 31, 2 ** 32, 2 ** 53];
const TYPED_NAMES = ["-0", "-NaN", "nan", "NaNa", "+1", "01", "1.0", "1e21", "1e+21", "-", "", "Inf", "€NaN".slice(1), "€-0".slice(1)];

const OBSERVATIONS = {
  "the four faults"(see) {
    const a = "x".repeat(513);
    const typed = new Uint8Array(1);
    typed[NaN] = 7;
    see(JSON.stringify([a + a == "x".repeat(1026), { ..."ab" }, Object.keys(typed), String(2 ** -44)]));
  },

  "comparisons of ropes"(see) {
    const values = [...longTexts(), ...[1.5, 1n, 9007199254740993n, true, null].map((value) => () => value)];
    // V8 departs from the standard where a big integer meets an object whose value is a string.
    const isDisputed = (a, b) => typeof a() === "bigint" && b() instanceof String;
    for (const a of values) {
      for (const b of values) if (!isDisputed(a, b) && !isDisputed(b, a)) for (const act of COMPARISONS) see(outcome(act, a(), b()));
    }
  },

  "ropes as keys"(see) {
    const values = longTexts().slice(0, 12);
    for (const a of values) for (const b of values) for (const act of SEARCHES) see(outcome(act, a(), b()));
  },

  "ropes of many pieces"(see) {
    const next = generator(1);
    let [rope, pieces] = ["", []];
    for (let count = 0; count < 200; count++) {
      const piece = "aé€"[next() % 3].repeat(next() % 900);
      if (next() % 2) ((rope += piece), pieces.push(piece));
      else ((rope = piece + rope), pieces.unshift(piece));
      if (count % 20) continue;
      for (const act of [...COMPARISONS, ...SEARCHES]) see(outcome(act, rope, pieces.join("")));
      see(`${rope.length} ${rope[next() % rope.length]}`);
    }
  },

  "a variable that changes while something is added to it"(see) {
    see(new Function("var text = 'a', more = { valueOf: () => ((text = 'b'), 'c') }; text += more; return text;")());
  },

  "spread and rest"(see) {
    // biome-ignore format: a table
    const acts = [
      (a) => ({ ...a }), (a) => ({ 0: 1, 5: 2, ...a, 1: 3 }), (a) => Object.assign({}, a), (a) => [...a], ({ ...rest }) => rest,
      ({ 0: first, length, ...rest }) => [first, length, rest], ([first, ...rest]) => [first, rest], (a) => Object.entries(a),
    ];
    const values = ["", "ab", "é€😀", Object("ab"), "x" + "y".repeat(600), 0, 1.5, 1n, true, Symbol(), null, undefined];
    for (const act of acts) for (const value of values) see(outcome(act, value));
  },

  "keys of typed arrays"(see) {
    // biome-ignore format: a table
    const acts = [
      (array, key) => array[key], (array, key) => key in array, (array, key) => [(array[key] = 7), array[key]], (array, key) => delete array[key],
      (array, key) => Reflect.defineProperty(array, key, { value: 7 }), (array, key) => Object.getOwnPropertyDescriptor(array, key),
      (array, key) => Object.create(array)[key], (array, key) => Object.keys(Object.assign(array, { [key]: 7 })),
      (array) => [array.NaN, array.Infinity, (array.NaN = 7), (array.Infinity = 7), array.NaN, array.Infinity],
    ];
    for (const Typed of [Uint8Array, Float64Array]) {
      for (const key of [...TYPED_KEYS, ...TYPED_KEYS.map(String), ...TYPED_NAMES]) {
        const inherited = Object.create(Typed.prototype, { [key]: { value: 5, writable: true } });
        for (const act of acts) {
          const array = Object.setPrototypeOf(new Typed(2), inherited);
          see(`${outcome(act, array, key)} ${Object.getOwnPropertyNames(array)}`);
        }
      }
    }
  },

  "powers of two as text"(see) {
    for (let power = Number.MIN_VALUE; power < Infinity; power *= 2) {
      see(`${power} ${neighbour(power, -1)} ${neighbour(power, 1)} ${JSON.stringify(-power)} ${power.toExponential()}`);
    }
  },

  "whole powers of two"(see) {
    for (let exponent = -1080; exponent <= 1030; exponent++) see(2 ** exponent);
  },

  "numbers as text and back"(see) {
    const next = generator(2);
    for (let count = 0; count < 500; count++) {
      const number = [ofWords(next(), next()), ofWords(next() & 0xfff00000, 0), (next() % 100000) / 1000, next() / 1024][count % 4];
      const digits = next() % 22;
      see(`${number} ${number.toPrecision(digits + 1)} ${number.toExponential(digits)} ${number.toFixed(digits)}`);
      see(String(Number(`${next()}.${next()}${next()}e${(next() % 660) - 340}`)));
    }
  },

  "big integers beside numbers"(see) {
    const bigs = [0n, 1n, 5n, 2n ** 31n, 2n ** 53n + 1n, 2n ** 64n, 10n ** 400n].flatMap((big) => [big, -big]);
    const numbers = [0, 5e-324, 0.5, 1, 2.5, 5.5, 2 ** 31, 2 ** 53, 2 ** 64, 1e300, Infinity, NaN].flatMap((number) => [number, -number]);
    for (const big of bigs) for (const number of numbers) see(COMPARISONS.map((act) => [act(big, number), act(number, big)]).join());
  },

  "arrays behind a proxy"(see) {
    // biome-ignore format: a table
    const acts = [
      (a) => a.pop(), (a) => a.shift(), (a) => a.push(4), (a) => a.unshift(4), (a) => a.splice(1, 1), (a) => (a.length = 1),
      (a) => Object.isFrozen(Object.freeze(a)), (a) => Reflect.defineProperty(a, "length", { value: 3, writable: true }),
      (a) => Reflect.defineProperty(a, "length", { writable: false }), (a) => Reflect.defineProperty(a, "length", { value: 3, writable: false }),
    ];
    for (const defineProperty of [Reflect.defineProperty, () => true, () => false]) {
      for (const act of acts) {
        const array = [1, 2, 3];
        see(`${outcome(act, new Proxy(array, { defineProperty }))} ${array}`);
      }
    }
  },

  "a name whose UTF-8 is the Latin 1 of another"(see) {
    const other = { ["\xc3\xb5"]: 1 };
    see(outcome(() => [other, new Function("return { õ: 2 }")(), /(?<õ>a)/.exec("a").groups, JSON.parse('{"õ":3}')]));
  },
};

function probe(observe) {
  let hash = 0;
  observe((text) => {
    hash = mixText(hash, String(text));
  });
  return hash;
}

export const language = Object.fromEntries(Object.entries(OBSERVATIONS).map(([name, observe]) => [name, () => probe(observe)]));
