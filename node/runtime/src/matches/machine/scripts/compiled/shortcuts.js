// Tests the engine's fast paths for built-ins. Each operation runs on a value and on a proxy of an equal value, for which the engine has
// no fast path.

class Secret {
  #hidden = 1;
  shown = this.#hidden + 1;

  static isIn = (object) => #hidden in object;
}

const sparse = () => Object.assign([], { 0: 1, 2: 3 });

function without(object, key) {
  delete object[key];
  return object;
}

const OBJECTS = [
  () => ({}),
  () => ({ b: 1, a: 2 }),
  () => ({ b: 1, 7: 2, 3: 3, 4000000000: 4, "-1": 5 }),
  () => ({ z: 1, 9: 2, 1: 3 }),
  () => ({ a: 1, [Symbol.iterator]: 2 }),
  () => without({ a: 1, b: 2, c: 3 }, "b"),
  () => Object.defineProperty({ a: 1 }, "b", { value: 2, writable: true }),
  () => Object.defineProperty({ a: 1 }, "b", { get: () => 2, enumerable: true, configurable: true }),
  () => Object.freeze({ a: 1, b: 2 }),
  () => Object.seal({ a: 1 }),
  () => Object.preventExtensions({}),
  () => Object.assign(Object.create(null), { a: 1 }),
  () => new Secret(),
  () => Object.freeze(new Secret()),
];

const ARRAYS = [
  () => [],
  () => [1, "two", 1, -0, 5],
  sparse,
  () => Object.assign([1, 2], { length: 4 }),
  () => Object.assign([1, 2], { extra: 3 }),
  () => Object.freeze([1, 2, 3]),
  () => Object.freeze(sparse()),
  () => Object.preventExtensions([1, 2]),
  () => Object.assign([1, 2], { [Symbol.iterator]: () => [9].values() }),
  () => new (class Row extends Array {})(1, 2),
];

const ON_ALL = [
  (it) => Object.keys(it),
  (it) => Object.values(it),
  (it) => ({ ...it }),
  (it) => ({ a: 0, ...it, z: 9 }),
  (it) => Object.assign({ a: 0, b: 0, shown: 0 }, it),
  (it) => Object.assign(it, { a: [7] }, { b: 8, a: 9 }),
  (it) => Object.isFrozen(it),
  (it) => [Object.isFrozen(Object.freeze(it)), Reflect.set(it, 0, 8), Reflect.set(it, "a", 8)],
  (it) => ["a", "0", 2, "02", 1.5, "length"].map((key) => [key in it, Object.hasOwn(it, key), it[key]]),
  (it) => [Array.isArray(it), Object.getPrototypeOf(it) === Object.prototype],
  (it) => {
    it[1] = 7;
    it["0"] = 6;
  },
  (it) => {
    const keys = [];
    for (const key in it) keys.push(key);
    return keys;
  },
];

const BOUNDS = [[], [1], [-2], [9], [1, 1], [1, -1], [3, 1], [0, 9], [undefined, 2], [0.5, "2"], [1, 0, "x", "y"], [0, 2, "x"]];

const ON_ARRAYS = [
  ...BOUNDS.flatMap((bounds) => [(it) => it.slice(...bounds), (it) => it.splice(...bounds)]),
  (it) => [0, ...it, ...it],
  (it) => [...new Set(it)],
  (it) => [it.map((one) => [one]), it.filter(Boolean), it.findIndex((one) => one > 2), it.includes(undefined)],
  (it) => [it.push(4), it.pop(), it.pop()],
];

/** Describes everything that can be observed of a value, as a string. */
function shown(value) {
  if (Object(value) !== value) return Object.is(value, -0) ? "-0" : String(value);
  const one = (key) => {
    const { value: held, writable, enumerable, configurable } = Object.getOwnPropertyDescriptor(value, key);
    return `${String(key)} ${+writable}${+enumerable}${+configurable} ${typeof held === "function" || shown(held)}`;
  };
  return `${value.constructor?.name} ${Object.isExtensible(value)} {${Reflect.ownKeys(value).map(one)}}`;
}

function outcome(operation, value, given) {
  try {
    return `${shown(operation(given))} and ${shown(value)}`;
  } catch (error) {
    return error.name;
  }
}

/** Calls the methods that compiled code invokes without a stack frame, and pairs each result with that of a call that has one. */
function withAndWithoutFrame() {
  const [view, map, pairs] = [new DataView(new ArrayBuffer(12), 1, 10), new Map([1, 0, 2.5, "1", NaN].map((key, at) => [key, at])), []];
  const framed = (holder, name, ...values) => outcome(() => Reflect.apply(holder[name], holder, values));
  for (const key of [1, -0, 0.5 * 2, 2.5, "1", NaN, 7, map]) pairs.push([outcome(() => map.get(key)), framed(map, "get", key)]);
  const wholes = [-1, 255, 256, 2 ** 31 - 1, -(2 ** 31)];
  const floats = new Set(new Float64Array(wholes));
  for (const key of wholes) pairs.push([floats.has(key), true], [floats.has(key ^ 1), false]);
  for (const make of [() => map, () => map.keys(), () => floats.entries(), () => map.values().drop(1)]) {
    pairs.push([shown([0, ...make()]), shown([0].concat(Array.from(make())))]);
  }
  for (const kind of ["Uint8", "Int32", "Uint32", "Float32", "Float64", "Int16"]) {
    for (const [at, number, isLittle] of [
      [1, -2, true],
      [2, 300.5, true],
      [0, NaN, true],
      [1, 7, false],
      [9, 1, true],
      [-1, 1, true],
    ]) {
      const short = [outcome(() => view[`set${kind}`](at, number, isLittle)), framed(view, `get${kind}`, at, isLittle)];
      pairs.push([
        short.join(),
        [framed(view, `set${kind}`, at, number, isLittle), outcome(() => view[`get${kind}`](at, isLittle))].join(),
      ]);
    }
  }
  return pairs;
}

/** Pairs the results of some operations with their known expected values. */
function known() {
  const [mine, other, a, b] = [new FinalizationRegistry(() => {}), new FinalizationRegistry(() => {}), {}, {}];
  for (const registry of [mine, mine, other]) registry.register(a, 1, a);
  const found = [mine.unregister(b), mine.unregister(a), mine.unregister(a)];
  other.register(a, 1, b);
  found.push(other.unregister(b), other.unregister(a));
  const lies = new Proxy(Object.freeze({ a: 1 }), { get: () => 2, set: () => true });
  return [
    [[Secret.isIn({ ...new Secret() }), Object.isFrozen(Object.preventExtensions(without(new Secret(), "shown")))].join(), "false,true"],
    [found.join(), "false,true,false,true,true"],
    [["12", "012", "2147483648", "e", "", " 1", "1e1", "Infinity"].map((text) => +text).join(), "12,12,2147483648,NaN,0,1,10,Infinity"],
    [
      [() => lies.a, () => Reflect.set(lies, "a", 2), () => lies.b].map((read) => outcome(read)).join(),
      "TypeError,TypeError,2 and undefined",
    ],
  ];
}

export function differences() {
  const pairs = [...withAndWithoutFrame(), ...known()];
  for (const make of [...OBJECTS, ...ARRAYS]) {
    for (const operation of ARRAYS.includes(make) ? [...ON_ALL, ...ON_ARRAYS] : ON_ALL) {
      const [value, twin] = [make(), make()];
      pairs.push([outcome(operation, value, value), outcome(operation, twin, new Proxy(twin, {})), `${operation} of ${make}`]);
    }
  }
  return pairs.filter(([short, long]) => short !== long);
}
