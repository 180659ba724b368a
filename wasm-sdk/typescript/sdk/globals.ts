// Installs the globals that scripts expect beyond the language, such as `console` and timers, and makes `Math.random` use the match's
// generator. This module runs before the author's code.

import { structuredClone } from "./clone.ts";
import { consoleOf } from "./console.ts";
import { clearEarlyTimer, FIRST_EARLY_TIMER, leftTimer, setEarlyTimer } from "./early-timers.ts";
import { TextDecoder, TextEncoder } from "./encoding.ts";
import { engine, type Host, LEVELS } from "./host.ts";
import { inspect } from "./inspect.ts";
import { installLocale } from "./locale.ts";
import { losses } from "./losses.ts";
import { natives } from "./natives.ts";
import { Refusal } from "./refusal.ts";
import { Rounding } from "./rounding.ts";
import { taped } from "./tape.ts";
import { delayOf, type Timeouts } from "./timeouts.ts";
import { usedEarly } from "./top-level.ts";
import { report } from "./trouble.ts";

export type Timers = Pick<Timeouts, "set" | "clear">;

interface Current {
  host: Pick<Host, "log" | "now" | "unit">;
  timeouts: Timers;
  rounding: Rounding;
}

/** The match or function invocation that the globals belong to. Undefined while the script's top level is evaluated. */
let current: Current | undefined;

/** Binds the globals (timers, log, clock and random numbers) to this match or function invocation. */
export function enter(running: Current): void {
  current = running;
}

/** Returns the match or function invocation that was last passed to `enter`. */
export const running = (): Current | undefined => current;

const log = (level: number, line: string): void => (current ?? engine).host.log(level, line);
const now = (): number => current?.host.now() ?? 0;

function timer(isRepeated: boolean): (run: (...values: unknown[]) => void, ms?: number, ...values: unknown[]) => number {
  return (run, ms, ...values) => {
    if (typeof run !== "function") throw new TypeError("a timer takes a function");
    if (!current) return setEarlyTimer();
    return current.timeouts.set(() => run(...values), delayOf(ms), isRepeated ? delayOf(ms) : undefined);
  };
}

const clear = (id: number): void => (id >= FIRST_EARLY_TIMER ? clearEarlyTimer(Number(id)) : current?.timeouts.clear(id));

// Before a match runs it draws the same numbers each time.
const fixedRandom = Math.random;
Math.random = () => {
  if (current) return taped(current.host.unit());
  usedEarly("Math.random()");
  return fixedRandom();
};

function getRandomValues<V extends ArrayBufferView>(array: V): V {
  if (!ArrayBuffer.isView(array) || !/Int|Uint/.test(String(Reflect.get(array, Symbol.toStringTag)))) {
    throw new DOMException("getRandomValues takes a typed array of integers", "TypeMismatchError");
  }
  if (array.byteLength > 65_536) throw new DOMException("getRandomValues fills at most 65536 bytes", "QuotaExceededError");
  if (!current) usedEarly("crypto.getRandomValues()");
  const words = Uint32Array.from(
    { length: (array.byteLength + 3) >> 2 },
    () => (current ? taped(current.host.unit()) : fixedRandom()) * 2 ** 32,
  );
  new Uint8Array(array.buffer, array.byteOffset, array.byteLength).set(new Uint8Array(words.buffer, 0, array.byteLength));
  return array;
}

function randomUUID(): string {
  const marked = (byte: number, at: number): number => (at === 6 ? (byte & 0x0f) | 0x40 : at === 8 ? (byte & 0x3f) | 0x80 : byte);
  const digits = getRandomValues(new Uint8Array(16)).map(marked).toHex();
  return digits.replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

// `Date` stays a proxy in the match too, since a package may have kept it to compare with a value's `constructor`.
const unixNow = Date.now;
Date.now = () => {
  if (!current) usedEarly("Date.now()");
  return taped(unixNow());
};
globalThis.Date = Date.prototype.constructor = new Proxy(Date, {
  construct(target, values, subclass) {
    if (!current && values.length === 0) usedEarly("new Date()");
    return Reflect.construct(target, values.length > 0 ? values : [taped(unixNow())], subclass);
  },
});

// The node takes only Unicode, and a string that was cut within an emoji is none. Payloads are the codec's business, and calls that a match
// makes many times a tick are left as fast as they are.
const WITHOUT_TEXT = new Set([
  "send",
  "sendToSome",
  "publish",
  "now",
  "unix",
  "bits",
  "below",
  "unit",
  "setTimer",
  "cancelTimer",
  "seenAt",
  "past",
  "ask",
]);
const whole = <V>(value: V): V => (typeof value === "string" ? (value.toWellFormed() as V) : value);
for (const [name, call] of Object.entries(engine.host)) {
  if (!WITHOUT_TEXT.has(name)) Reflect.set(engine.host, name, (...values: unknown[]) => call(...values.map(whole)));
}
const { publish } = engine.host;
engine.host.publish = (seat, key, data) => publish(seat, whole(key), data);

natives.engine = engine;
losses.warn = (place, line) => (current ? report(current.host, "value_lost", place, line) : log(LEVELS.warn, line));
installLocale((line) => log(LEVELS.warn, line));

const roundingAtTheTop = new Rounding(engine.host);
engine.largeInteger = (digits, reviver) => (current?.rounding ?? roundingAtTheTop).note(digits, reviver);

/** The engine's message when the top level awaits what never happens (engine/exports.c). The likely cause is a timer still set. */
const STALLED = "the script awaits something that does not happen while it is evaluated";

engine.explain = (thrown) => `uncaught ${inspect((thrown === STALLED && leftTimer()) || thrown)}`.toWellFormed();

Object.assign(globalThis, {
  self: globalThis,
  Refusal,
  console: consoleOf(log, now),
  crypto: { getRandomValues, randomUUID },
  performance: {
    now(): number {
      if (!current) usedEarly("performance.now()");
      return taped(now());
    },
    get timeOrigin(): number {
      return Date.now() - now();
    },
  },
  setTimeout: timer(false),
  setInterval: timer(true),
  clearTimeout: clear,
  clearInterval: clear,
  structuredClone,
  TextEncoder,
  TextDecoder,
});
