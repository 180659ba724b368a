// What scripts expect beyond the language, and chance that is the match's. This module runs before the author's.

import { engine, type Host, LEVELS } from "./host.ts";
import { inspect } from "./inspect.ts";
import { pack, unpack } from "./state.ts";
import { delayOf, type Timeouts } from "./timeouts.ts";

interface Current {
  host: Host;
  timeouts: Timeouts;
}

/** None while the script is evaluated. */
let current: Current | undefined;

/** Makes the globals those of this match. */
export function enter(match: Current): void {
  current = match;
}

function logger(level: number): (...values: unknown[]) => void {
  return (...values) => {
    const words = values.map((value) => (typeof value === "string" ? value : inspect(value)));
    (current ?? engine).host.log(level, words.join(" ").toWellFormed());
  };
}

function timer(isRepeated: boolean): (run: (...values: unknown[]) => void, ms?: number, ...values: unknown[]) => number {
  return (run, ms, ...values) => {
    if (!current) throw new Error("no match runs while the script is evaluated: set timers in `start`");
    if (typeof run !== "function") throw new TypeError("a timer takes a function");
    return current.timeouts.set(() => run(...values), delayOf(ms), isRepeated ? delayOf(ms) : undefined);
  };
}

const clear = (id: number): void => current?.timeouts.clear(id);

// Before a match runs it draws the same numbers each time.
const fixedRandom = Math.random;
Math.random = () => (current ? current.host.unit() : fixedRandom());

engine.explain = (thrown) => `uncaught ${inspect(thrown)}`.toWellFormed();

Object.assign(globalThis, {
  console: {
    debug: logger(LEVELS.debug),
    log: logger(LEVELS.info),
    info: logger(LEVELS.info),
    warn: logger(LEVELS.warn),
    error: logger(LEVELS.error),
  },
  performance: { now: (): number => current?.host.now() ?? 0 },
  setTimeout: timer(false),
  setInterval: timer(true),
  clearTimeout: clear,
  clearInterval: clear,
  structuredClone: (value: unknown): unknown => unpack(pack(value)),
  TextEncoder: class TextEncoder {
    encode(text = ""): Uint8Array {
      return engine.encode(String(text).toWellFormed());
    }
  },
  TextDecoder: class TextDecoder {
    constructor(encoding = "utf-8") {
      if (!/^utf-?8$/i.test(encoding)) throw new RangeError(`TextDecoder has UTF-8 only, not ${encoding}`);
    }

    decode(bytes: ArrayBuffer | ArrayBufferView = new ArrayBuffer(0)): string {
      const view = ArrayBuffer.isView(bytes) ? new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength) : new Uint8Array(bytes);
      return engine.decode(view).toWellFormed();
    }
  },
});
