// Test cases for the calls, closures and arrays that the compiler inlines away. They run on usual and odd values, and after changes to
// built-ins.

const clamp = (value, least, most) => (value < least ? least : value > most ? most - 1 : value);
const isAlive = ({ x, y = 1 }) => x > 0 && !(y > 5);
const isNear = (list, limit) => list.some((it) => it.x < limit);
const second = ([, value]) => value;

function ordered(a, b) {
  if (a > b) [a, b] = [b, a];
  return a - b;
}

function replacing(holder, value) {
  holder.abs = value;
  return Math.abs(-1);
}

let said = [];
const say = (value) => said.push(shown(value)) && value;
const points = () => [3, 0.5, -4, 9].map((x) => ({ x, y: x + 1 }));
const pairs = () => points().map((point, index) => [index + 1, point]);
const ODD = [0, -0, 0.5, -0.5, 0.49999999999999994, -2.5, 3, 4, 2 ** 52 + 1, 5e-324, 1.7e308, Infinity, NaN, "4", null];

const LISTS = [
  () => [],
  points,
  pairs,
  () => [...ODD],
  () => [3, 1, 2],
  () => [[1], [2, 3, 4], "ab", new Set([5, 6])],
  () => [...points(), null],
  () => [...points(), { x: "7", y: { valueOf: () => say(2) } }],
  () => Object.assign(points(), { length: 6 }),
  () => Object.assign([], { 0: 1, 2: 3 }),
  () => Object.assign(points(), { some: () => "own", constructor: class Own extends Array {} }),
  () => Object.freeze(points()),
  () => /(a)(b)?/.exec("a"),
  () => ["b"],
  () => new Float64Array([1, 2.5]),
  () => new Map(pairs()),
  () => new Map(pairs()).values(),
  () => new Set(pairs()),
  () => new Set([1, "a"]).entries(),
  () => {
    const list = points();
    Object.defineProperty(list[1], "x", { get: () => say(list.pop()).y });
    return list;
  },
];

const USES = [
  (list) => list.some((it) => it.x > 8),
  (list) => list.every((it, index, all) => all[index] === it && it?.x !== 9),
  (list) => list.find((it) => it.x < 1),
  (list) => list.findIndex((it) => it === undefined || it.y === 10),
  (list) => list.filter((it) => isAlive(it)),
  (list) => list.filter(([key, { x }]) => key !== 2 && x > 0),
  (list) => list.map((it) => it?.x ?? it),
  (list) => list.map((it) => clamp(it, 1, 2.5)),
  (list) => list.map((it) => ordered(it, 2)),
  (list) => list.map((it) => second(it)),
  (list) => list.reduce((sum, it, index) => sum + it.y * index, 0),
  (list) => list.reduce((best, it) => (best && best.x > it.x ? best : it), null),
  (list) => list.filter((one) => list.some((other) => other.x > one.x)),
  (list) => [isNear(list, 0), isNear(list, -9)],
  (list) => {
    let from = { x: 1, y: 1 };
    const away = (it) => Math.hypot(it.x - from.x, it.y - from.y);
    const before = list.filter((it) => away(it) < 4);
    from = list[3];
    return [before, list.map((it) => away(it))];
  },
  (list) => {
    const [near, far] = [1, 2];
    const one = (it) => it + near;
    const other = (it) => it + far;
    return (list.length > 3 ? one : other)(1);
  },
  (list) => {
    const found = list.some((it) => it === found);
    return found;
  },
  (list) => {
    let [a, , b] = [list, say(1), {}];
    [a, b, b] = [b, 1, a];
    const [c, d = say(5)] = b;
    return [a, c, d];
  },
  (list) => {
    for (const [key, value] of list) {
      say([key, value]);
      if (key === 1) list.delete?.(1) && list.delete(2) && list.set(7, {});
      if (key === 7) break;
    }
    for (const [key] of list) say(key);
    for (const [, value] of list) say(value.x.y.z);
  },
  (list) => {
    let [a, , b] = list;
    say([a, b]);
    [a, a] = list;
    [list, b] = list;
    return [a, b, list];
  },
  (list) => {
    const sum = { x: 1 };
    const add = (to, it) => (to.x += it);
    for (const it of list) {
      add(sum, it);
      say({ before: it * 2, value: it + clamp(it, "a", list[0]), after: add(sum, 1) });
      if (clamp(it - 1, 0, 2)) say(sum);
    }
    let at = 0;
    do at++;
    while (clamp(list[at], 0, 2));
    return clamp(list[0], at, 2);
  },
  (list) => [0, ...list, ...list, ...list.keys()],
  (list) => list.forEach((value, key) => void say([list.delete?.(key), value])),
];

const arrayIterators = Object.getPrototypeOf([].values());
const mapIterators = Object.getPrototypeOf(new Map().values());

/** Wraps a method so that each call of it is logged in `said`. */
function overhear(holder, name) {
  const method = holder[name];
  holder[name] = function (...values) {
    said.push(String(name));
    return method ? method.apply(this, values) : {};
  };
}

const CHANGES = [
  () => {},
  () => ["some", "filter", "reduce"].map((name) => overhear(Array.prototype, name)),
  () => overhear(Array.prototype, Symbol.iterator),
  () => overhear(arrayIterators, "next"),
  () => overhear(arrayIterators, "return"),
  () => overhear(mapIterators, "next"),
  () => overhear(mapIterators, "return"),
  () => Object.defineProperty(Array, Symbol.species, { value: class Other extends Array {} }),
  () => Object.assign(Object.prototype, { 4: 8 }),
  () => Object.assign(Math, { hypot: () => 1 }),
  () => Object.defineProperty(Math, "hypot", { get: () => say(Math.max) }),
  () => Object.assign(globalThis, { Math: { hypot: () => 2 } }),
  () => delete globalThis.Math,
  () => say(replacing(Math, () => 3)),
  () => {
    for (let at = 0; at < 200; at++) Math[`more${at}`] = globalThis[`more${at}`] = at;
    Math.hypot = () => 4;
  },
  () => {
    for (const a of ODD) {
      // One NaN leaves its whole statement to the interpreter.
      say([Math.round(a), a ** 2, a * (2 * Math.PI), 0 * -1]);
      say([Math.sin(a), Math.cos(a)]);
      say(0 / 0);
      for (const b of ODD) say([Math.hypot(a, b), Math.hypot(a, b) <= 4, Math.hypot(a, 3) > b, Math.atan2(a, b)]);
    }
    for (const length of [1024, 1025]) say(Array.from({ length }, Number).map((_, index) => index));
  },
];

function shown(value) {
  if (Object(value) !== value) return Object.is(value, -0) ? "-0" : `${typeof value} ${value}`;
  let text = value.constructor.name;
  for (const key in value) if (Object.hasOwn(value, key)) text += ` ${key}: ${shown(Object.getOwnPropertyDescriptor(value, key).value)}`;
  return `(${text})`;
}

function play(use, list) {
  const inner = list instanceof Map ? list.get(3) : list[0];
  const watched = [new WeakRef(list), new WeakRef(Object(inner))];
  try {
    say(use(list));
  } catch (error) {
    said.push(`${error} ${error.stack.split("\n", 3)}`);
  }
  return watched;
}

/**
 * Runs one pair of a change to built-ins and a use, selected by `index`, and returns everything observed. A first round before the change
 * warms the caches.
 */
export function observed(index) {
  const [change, use] = [CHANGES[Math.floor(index / USES.length)], USES[index % USES.length]];
  if (!change) return [];
  for (const make of [points, pairs]) play(use, make());
  said = [];
  change();
  for (const make of LISTS) {
    const watched = play(use, make());
    said.push(`freed: ${!watched[0].deref()} ${!watched[1].deref()}`);
  }
  return said;
}
