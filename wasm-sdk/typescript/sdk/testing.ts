// The module `rookery/testing`. `rookery test` runs tests in the engine that nodes use.

import { engine, LEVELS } from "./host.ts";
import { inspect } from "./inspect.ts";
import { takeUnseen } from "./mock-trouble.ts";
import { unswallowed } from "./wasm-errors.ts";

export { type JoinOptions, type MessageOptions, MockHost, type MockOptions } from "./mock.ts";
export { type CallOptions, MockBackend, type MockBackendOptions } from "./mock-backend.ts";
export type { MockEndpoint } from "./mock-store.ts";
export type { Trouble } from "./mock-trouble.ts";
export type { Request } from "./recorder.ts";

const tests: [name: string, body: () => unknown][] = [];

export function test(name: string, body: () => unknown): void {
  tests.push([name, body]);
}

export function assert(holds: unknown, message = "the assertion does not hold"): asserts holds {
  if (!holds) throw new Error(message);
}

/** Throws unless the two values are deeply equal. A property that is undefined counts as missing. */
export function assertEqual<V>(actual: V, expected: NoInfer<V>): void {
  if (!isEqual(actual, expected)) throw new Error(`expected ${inspect(expected)}, got ${inspect(actual)}`);
}

export function assertThrows(call: () => unknown, words = ""): void {
  try {
    call();
  } catch (error) {
    if (String(error).includes(words)) return;
    throw error;
  }
  throw new Error(`expected an error with "${words}", got none`);
}

function isEqual(one: unknown, other: unknown): boolean {
  if (one === other || Object.is(one, other)) return true;
  if (typeof one !== "object" || typeof other !== "object" || !one || !other) return false;
  if (Object.prototype.toString.call(one) !== Object.prototype.toString.call(other)) return false;
  if (one instanceof Map || one instanceof Set) return isEqual([...one], [...(other as Set<unknown>)]);
  if (one instanceof Date) return isEqual(Number(one), Number(other));
  if (one instanceof RegExp || one instanceof Error) return String(one) === String(other);
  if (one instanceof ArrayBuffer) return isEqual(new Uint8Array(one), new Uint8Array(other as ArrayBuffer));
  return ["length", ...Object.keys({ ...one, ...other })].every((key) => isEqual(Reflect.get(one, key), Reflect.get(other, key)));
}

/** @internal Runs all tests, and throws unless they pass. */
export function runTests(): void {
  let failed = 0;
  for (const [name, body] of tests) {
    try {
      let isDone = false;
      Promise.resolve(unswallowed(body)).then(() => {
        isDone = true;
      });
      engine.settle();
      assert(isDone, "the test awaits something that never happens");
      engine.host.log(LEVELS.info, `ok    ${name}`);
    } catch (error) {
      failed += 1;
      engine.host.log(LEVELS.info, `FAIL  ${name}\n      ${inspect(error).replaceAll("\n", "\n      ")}`);
    }
    for (const line of takeUnseen()) engine.host.log(LEVELS.warn, `      warning: ${line}`);
  }
  const summary = `${tests.length - failed} passed, ${failed} failed`;
  if (failed > 0 || tests.length === 0) {
    engine.explain = String;
    throw summary;
  }
  engine.host.log(LEVELS.info, summary);
}
