// Probes that compare `Math` across engines. Each takes the number of a part (a batch of arguments), and returns the hash of the results
// for that batch.

import { generator, mixNumber, neighbour, ofWords } from "./tools.js";

export const ARGUMENTS_IN_A_PART = 5000;

// Each call is written out, since the compiler knows a function by its name or its address.
// biome-ignore format: a table
const FUNCTIONS = {
  abs: (x) => Math.abs(x), acos: (x) => Math.acos(x), acosh: (x) => Math.acosh(x), asin: (x) => Math.asin(x), asinh: (x) => Math.asinh(x),
  atan: (x) => Math.atan(x), atan2: (x, y) => Math.atan2(x, y), atanh: (x) => Math.atanh(x), cbrt: (x) => Math.cbrt(x),
  ceil: (x) => Math.ceil(x), clz32: (x) => Math.clz32(x), cos: (x) => Math.cos(x), cosh: (x) => Math.cosh(x), exp: (x) => Math.exp(x),
  expm1: (x) => Math.expm1(x), floor: (x) => Math.floor(x), fround: (x) => Math.fround(x), hypot: (x, y) => Math.hypot(x, y),
  hypot1: (x) => Math.hypot(x), hypot3: (x, y, z) => Math.hypot(x, y, z), hypot20: (x, y, z) => Math.hypot(...Array(17).fill(z), x, y, x),
  imul: (x, y) => Math.imul(x, y), log: (x) => Math.log(x), log10: (x) => Math.log10(x), log1p: (x) => Math.log1p(x),
  log2: (x) => Math.log2(x), max: (x, y) => Math.max(x, y), min: (x, y) => Math.min(x, y), round: (x) => Math.round(x),
  sign: (x) => Math.sign(x), sin: (x) => Math.sin(x), sinh: (x) => Math.sinh(x), sqrt: (x) => Math.sqrt(x), tan: (x) => Math.tan(x),
  tanh: (x) => Math.tanh(x), trunc: (x) => Math.trunc(x), "%": (x, y) => x % y, "**": (x, y) => x ** y,
  // biome-ignore lint/style/useExponentiationOperator: both forms are probed.
  pow: (x, y) => Math.pow(x, y),
};

const EDGES = [
  0,
  5e-324,
  2.2250738585072014e-308,
  1e-9,
  0.5,
  1,
  2,
  3,
  10,
  22,
  710,
  745,
  1074,
  0x80000000,
  1e22,
  Number.MAX_VALUE,
  Infinity,
];
const SPECIAL = [NaN, ...[...EDGES, Math.E, Math.PI, Math.PI / 2].flatMap((edge) => [edge, -edge])];

/** Returns a random number from -1 to 1 that uses all bits of a float. */
const unit = (next) => (next() + next() / 0x100000000) / 0x80000000 - 1;

const RANGES = [
  (next) => unit(next),
  (next) => unit(next) * 7,
  (next) => unit(next) * 1000,
  (next) => Math.abs(unit(next)) * 30,
  (next) => ((next() % 4096) - 1024) / 16,
  (next) => (next() % 40) - 10,
  (next) => neighbour(((next() % 64) + 1) * (Math.PI / 4), (next() % 9) - 4),
  (next) => 1 + unit(next) * ofWords((1023 - (next() % 53)) << 20, 0),
  (next) => unit(next) * ofWords((983 + (next() % 80)) << 20, 0),
  (next) => ofWords(next(), next()),
];

function probe(compute, part) {
  const next = generator(part);
  const any = () => RANGES[next() % RANGES.length](next);
  let hash = 0;
  // The first part also has all pairs of special values.
  for (const x of part === 0 ? SPECIAL : []) {
    for (const y of SPECIAL) hash = mixNumber(hash, compute(x, y, SPECIAL[next() % SPECIAL.length]));
  }
  for (let count = 0; count < ARGUMENTS_IN_A_PART; count++) {
    const range = count % 2 ? any : RANGES[next() % RANGES.length];
    hash = mixNumber(hash, compute(range(next), compute.length > 1 && range(next), compute.length > 2 && range(next)));
  }
  return hash;
}

export const math = Object.fromEntries(Object.entries(FUNCTIONS).map(([name, compute]) => [name, (part) => probe(compute, part)]));
