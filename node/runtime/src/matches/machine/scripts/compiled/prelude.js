// Helpers for the random programs of programs.rs. Everything that they can observe is logged in `said`.
// The part of a line after a tab is specific to the engine, and is not compared with Node.js.

const said = [];
const made = [];
const kept = [];
const held = [];

// The build prints the text of a function anew.
Function.prototype.toString = () => "function";

const isObject = (value) => (typeof value === "object" && value !== null) || typeof value === "function";
const names = new WeakMap();

function show(value) {
  if (isObject(value)) return names.get(value) ?? typeof value;
  return Object.is(value, -0) ? "-0" : `${typeof value}:${String(value).slice(0, 60)}`;
}

function say(value) {
  said.push(show(value));
  return value;
}

/**
 * Logs a key that a proxy is asked for. Keys used for conversions are not compared with Node.js, because V8 converts the key of
 * `object[key] += 1` twice and the standard once.
 */
function sayKey(key) {
  said.push([Symbol.toPrimitive, Symbol.toStringTag, "toString"].includes(key) ? `\t${show(key)}` : show(key));
  return key;
}

/** Returns a property key that logs each time it is converted to a string. */
export const loud = (key) => ({ toString: () => say(key) });

function caught(error) {
  said.push(error instanceof Error ? `${error.name}\t${error.message} ${error.stack.split("\n").slice(0, 3)}` : show(error));
}

/**
 * Tracks an object by a weak reference in `made`. An object is freed with its last reference, so a reference count that is too high or too
 * low shows there.
 */
function track(object) {
  names.set(object, `#${made.push(new WeakRef(object))}`);
  return object;
}

class Point {
  #secret = 1;
  z = 3;

  constructor(x, y) {
    this.x = x;
    this.y = y;
  }

  m(by) {
    this.#secret += 1;
    return this.x * by + this.#secret;
  }

  only(by) {
    return by;
  }

  get w() {
    return say(this.y);
  }

  set w(value) {
    this.y = say(value);
  }
}

class Child extends Point {
  constructor(x, ...rest) {
    super(x, rest.length);
    this.q = new.target === Child;
  }

  m(by) {
    return super.m(by) - 1;
  }
}

function Old(x) {
  this.y = x;
  this.x = 2;
}

export const MARK = Symbol();
export const tally = { big: 1n };

let base;
let middle;

const makers = [
  () => ({ x: 1, y: 2.5 }),
  () => ({ y: 4, x: -3, m: (by) => by }),
  () => new Point(2, 0.5),
  () => new Child(3, 4),
  () => new Old(7),
  () => Object.create(middle),
  () => Object.create(base),
  () => [1, 2.5, 3],
  () => [track({ x: 5 }), "two", track([4])],
  () => Object.assign([], { 0: 1, 2: 3 }),
  () => new Float64Array([1.5, 2, 3]),
  () => new Uint8Array(3),
  () => new Map([[1, 2]]),
  () => Object.freeze({ x: 1, y: 2 }),
  () => Object.freeze([1, track({ x: 2 })]),
  () => ({ [MARK]: 3, only: 4 }),
  () => Object.preventExtensions({ x: 1 }),
  () => Object.create(null),
  () => ({ x: 9, valueOf: () => say(4) }),
  () => new Proxy({ x: 6 }, { get: (target, key) => target[sayKey(key)] }),
  () => ({
    [Symbol.iterator]: () => ({
      left: 2,
      next() {
        return { done: this.left-- < 1, value: 8 };
      },
      return: () => ({ said: say("closed") }),
    }),
  }),
];

const make = (kind) => track(makers[kind % makers.length]());

const arrayIterators = Object.getPrototypeOf([][Symbol.iterator]());

/** Changes to objects and prototypes that must invalidate the compiled code's caches. */
const upsets = [
  (object) => delete object.x,
  (object) => Object.freeze(object),
  (object) => Object.setPrototypeOf(object, base),
  (object) => Object.defineProperty(object, "y", { get: () => say(11), configurable: true }),
  (object) => Object.defineProperty(object, "x", { value: 12, writable: false, configurable: true }),
  (object) => {
    object.length = 1;
  },
  (object) => {
    object[7] = 13;
  },
  () => {
    middle.m = () => 14;
  },
  () => delete middle.m,
  () => {
    base.m = () => 15;
  },
  () => Object.defineProperty(base, "z", { set: say, configurable: true }),
  () => Object.defineProperty(middle, "q", { value: 16, configurable: true }),
  () => Object.setPrototypeOf(middle, { m: () => 17 }),
  () => {
    Old.prototype = { m: () => 18 };
  },
  () => {
    globalThis.shared = 19;
  },
  () => delete globalThis.shared,
  () => {
    Math.abs = () => 20;
  },
  () => {
    arrayIterators.return = () => ({ said: say("array closed") });
  },
  () => {
    Point.prototype.only = () => 22;
  },
  () => {
    tally.big = 23;
  },
  () => Object.defineProperty(Array.prototype, 5, { value: 21, writable: true, configurable: true }),
];

export const upset = (kind, object) => upsets[kind % upsets.length](object);

let chance = 1;
let serial = 0;

/** A pseudo-random whole number below `sides`, from a fixed sequence. */
function roll(sides) {
  chance = (chance * 75) % 65537;
  return chance % sides;
}

export const flip = () => roll(2) === 0;
export const fresh = () => ++serial * 100;

export function risk() {
  if (roll(3) === 0) throw fresh();
}

/** Stores a closure, which `recall` calls later. */
export const hold = (closure) => held.push(closure);

export function recall(count) {
  for (const closure of held.slice(-count)) {
    try {
      say(closure());
    } catch (error) {
      caught(error);
    }
  }
}

/** An iterator that may fail, also while it is closed. */
export function brittle() {
  let left = 3;
  return {
    [Symbol.iterator]() {
      return this;
    },
    next() {
      if (left === 1) risk();
      return { done: left-- < 1, value: fresh() };
    },
    return() {
      say("closed");
      recall(1);
      risk();
      return {};
    },
  };
}

/**
 * A variant of `brittle` for `for await`. It removes its `return` method when `next` throws, because V8 would then close the iterator and
 * the standard does not.
 */
export function frail() {
  const inner = brittle();
  const next = () => {
    outside.return = undefined;
    const result = inner.next();
    outside.return = inner.return;
    return result;
  };
  const outside = { ...inner, next };
  return outside;
}

/** An asynchronous iterator that may fail like `brittle`. */
export function slow() {
  const inner = brittle();
  const later = (act) => () => Promise.resolve().then().then(act);
  return { [Symbol.asyncIterator]: () => ({ next: later(inner.next), return: later(inner.return) }) };
}

const RESUMPTIONS = 12;
const resume = (generator) => generator[["return", "throw"][roll(10)] ?? "next"](fresh());

function isLast({ value, done }) {
  say(value);
  recall(1);
  return done;
}

export function drain(generator) {
  for (let count = 0; count < RESUMPTIONS; count++) if (isLast(resume(generator))) return;
}

export async function drainAsync(generator) {
  for (let count = 0; count < RESUMPTIONS; count++) if (isLast(await resume(generator))) return;
}

/** Logs ticks beside an asynchronous program, which shows how many microtasks the program's first steps take. */
async function tick() {
  for (let count = 0; count < 8; count++) said.push(await "tick");
}

const ODD = [0, -0, 2147483647, -2147483648, 2 ** 31, 2 ** 53, 1e21, NaN, Infinity, "3", "x", "", null, undefined, true, 5n, 2n ** 70n];

/**
 * Runs a program many times, first with numbers to warm the caches, then with increasingly unusual values. Returns everything that it has
 * logged.
 */
export async function play(program) {
  const kind = program.constructor.name;
  base = { m: () => 1, y: 1 };
  middle = Object.create(base);
  globalThis.shared = 1;
  tally.big = 2n ** 40n;
  for (let round = 0; round < 24; round++) {
    const value = (place) => (round > 7 && (round + place) % 3 === 0 ? ODD[(round * 5 + place * 7) % ODD.length] : (round - 3) * place);
    const objects = [0, 1].map((place) => make(round < 4 ? place : round * 2 + place));
    kept.push(objects[0]);
    if (kind.startsWith("Async") && round % 4 === 0) tick();
    try {
      const result = program.call(objects[1], objects[0], objects[1], value(1), ...(round % 5 ? [value(1.5), value(2)] : []));
      if (kind === "GeneratorFunction") drain(result);
      else if (kind === "AsyncGeneratorFunction") await drainAsync(result);
      else say(kind === "AsyncFunction" ? await result : result);
    } catch (error) {
      caught(error);
    }
    recall(20);
    held.length = 0;
  }
  for (const object of kept) for (const key of Object.getOwnPropertyNames(object)) say(Object.getOwnPropertyDescriptor(object, key).value);
  said.push(`\t${made.map((reference) => Number(reference.deref() !== undefined)).join("")}`);
  return said.join("\n");
}
