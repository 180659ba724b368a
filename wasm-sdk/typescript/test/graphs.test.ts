// Tests saving random object graphs in a match's field. Each must load as it was saved, with the same shared references, or saving must
// fail with a path to a value that cannot be saved. A failure names its seed; raise SEEDS for a longer run of `rookery test
// wasm-sdk/typescript/test`.

import { t } from "rookery";
import { assert, MockHost, test } from "rookery/testing";

const SEEDS = 400;

class Car {}
class Truck extends Car {}
class Unlisted {}
class Bag extends Set {}
class Index extends Map {}
class Hand extends Array {}
class Day extends Date {}
class Pixels extends Uint8Array {}
class Secretive {
  #secret = 1;
  tell(): number {
    return this.#secret;
  }
}

const TAG = Symbol("tag");
const CONSTANT = Object.freeze({ name: "constant", inner: [1, 2] });
const TABLE = Uint8Array.of(1, 2, 3, 4, 5, 6, 7, 8);
const getter = (): number => 1;
/** The values that must keep their identity through saving and loading. */
const SHARED: unknown[] = [CONSTANT, CONSTANT.inner, TABLE, TABLE.buffer, getter, Car, TAG];

class Game {
  static manifest = { name: "graphs" };
  static classes = { Car, Truck, Bag };
  value: unknown;
}

/** A variant of the test match with a schema, which makes the engine pack plain data. */
class SyncedGame extends Game {
  static schema = t.struct({});
  state = {};
}

const NUMBERS = [0, -0, 1, -1, 0.1 + 0.2, 1e21, 5e-324, Number.MAX_VALUE, 2 ** 53, NaN, Infinity, -Infinity];
const TEXTS = ["", "same", "piece", 'a"b\\', "\ud83d", "😀", "\0\n\u2028", "]}", "__proto__"];
const KEYS = ["a", "b", "0", "7", "-1", "4294967295", "__proto__", "constructor", "toJSON", "a b", "\udc00", "", Symbol.for("k"), TAG];
const VIEWS = [Uint8Array, Int16Array, Float16Array, Float32Array, Float64Array, BigInt64Array, DataView];

class Graph {
  readonly unfit = new Set<unknown>();
  readonly objects: object[] = [];
  private readonly buffers: ArrayBuffer[] = [TABLE.buffer];

  constructor(private seed: number) {}

  below(limit: number): number {
    this.seed = (this.seed + 0x9e3779b9) | 0;
    const mixed = Math.imul(this.seed ^ (this.seed >>> 16), 0x21f0aaad);
    return (Math.imul(mixed ^ (mixed >>> 15), 0x735a2d97) >>> 8) % limit;
  }

  pick<I>(items: readonly I[]): I {
    return items[this.below(items.length)];
  }

  primitive(): unknown {
    const others = [undefined, null, true, false, 0n, -(2n ** 70n), Symbol.for("s"), Symbol.iterator];
    return this.pick(this.pick<readonly unknown[]>([NUMBERS, TEXTS, others, SHARED]));
  }

  buffer(): ArrayBuffer {
    if (this.below(2)) return this.pick(this.buffers);
    this.buffers.push(Uint8Array.from({ length: 8 * this.below(4) }, () => this.below(256)).buffer);
    return this.buffers[this.buffers.length - 1];
  }

  view(): object {
    const [View, buffer] = [this.pick(VIEWS) as Uint8ArrayConstructor, this.buffer()];
    const offset = 8 * this.below(buffer.byteLength / 8 + 1);
    return this.below(2) ? new View(buffer) : new View(buffer, offset, offset < buffer.byteLength ? this.below(2) : 0);
  }

  empty(): object {
    return this.pick<() => object>([
      ...[() => ({}), () => ({}), () => [], () => [], () => new Map(), () => new Set(), () => Object.create(null)],
      ...[() => new Car(), () => new Truck(), () => new Array(this.below(4)), () => this.view(), () => this.view()],
      () => new (this.pick<new () => object>([Unlisted, Bag, Index, Hand, Day]))(),
      () => new Pixels(this.buffer()),
      () => new Date(this.pick([0, -1, 8.64e15, NaN])),
      () => Object.assign(new RegExp(this.pick(["a/b", "", "\n(?<x>.)"]), this.pick(["", "gi", "uy"])), { lastIndex: this.below(3) }),
    ])();
  }

  unfitting(): unknown {
    const value = this.pick<() => unknown>([
      ...[() => () => this, () => Symbol("local"), () => new WeakMap(), () => Promise.resolve(), () => new Error("e"), () => Object(1)],
      ...[() => new (class {})(), () => new Secretive(), () => new Proxy({}, {}), () => Proxy.revocable([], {}).proxy, () => [1].values()],
      ...[() => new (class extends Map {})(), () => new (class extends Array {})(), () => new (class extends Date {})()],
      ...[() => Object.create({}), () => Object.create(Map.prototype), () => new ArrayBuffer(1, { maxByteLength: 2 })],
      () => Object.defineProperty({}, "a", { get: () => this, enumerable: true }),
    ])();
    this.unfit.add(value);
    return value;
  }

  /** Stores `value` in `holder` under a random key. Returns whether that succeeded. */
  put(holder: object, value: unknown, isPlain = this.below(8) > 0): boolean {
    if (isPlain && holder instanceof Map) return Boolean(holder.set(this.below(2) ? `key ${holder.size}` : this.pick(this.objects), value));
    if (isPlain && holder instanceof Set) return Boolean(holder.add(value));
    const key = isPlain && Array.isArray(holder) ? holder.length : this.pick(KEYS);
    if (ArrayBuffer.isView(holder) && typeof key === "string" && /\d/.test(key)) return false;
    const flag = (): boolean => isPlain || this.below(2) > 0;
    const own = isPlain || this.below(4) ? { value, writable: flag() } : { get: getter };
    return Reflect.defineProperty(holder, key, { ...own, enumerable: flag(), configurable: flag() });
  }

  build(): object {
    const { objects } = this;
    objects.push(this.empty());
    // Most new objects of a deep graph hang on the one before.
    const isDeep = this.below(8) === 0;
    for (let count = isDeep ? 30 + this.below(400) : this.below(25); count > 0; count--) {
      const object = this.empty();
      if (this.put(isDeep ? objects[objects.length - 1] : this.pick(objects), object, isDeep || undefined)) objects.push(object);
    }
    for (let count = this.below(40); count > 0; count--) {
      this.put(this.pick(objects), this.pick([() => this.primitive(), () => this.pick(objects), () => this.buffer()])());
    }
    if (this.below(4) === 0) this.put(this.pick(objects), this.unfitting(), true);
    for (const object of objects) {
      if (this.below(20) === 0 && !ArrayBuffer.isView(object)) this.pick([Object.freeze, Object.seal, Object.preventExtensions])(object);
    }
    return objects[0];
  }
}

/** All that can be observed of an object, as a list. */
function observed(object: object): unknown[] {
  const seen: unknown[] = [Array.isArray(object), Object.isExtensible(object)];
  if (object instanceof Map || object instanceof Set) for (const entry of object.entries()) seen.push(...entry);
  if (object instanceof Date) seen.push(object.getTime());
  if (object instanceof RegExp) seen.push(object.source, object.flags);
  if (object instanceof ArrayBuffer) seen.push(...new Uint8Array(object));
  if (ArrayBuffer.isView(object)) seen.push(object.buffer, object.byteOffset, object.byteLength);
  for (const key of Reflect.ownKeys(object)) seen.push(key, ...Object.entries(Object.getOwnPropertyDescriptor(object, key) ?? {}).flat());
  return seen;
}

/** Throws unless the two object graphs are isomorphic: each object in one must correspond to exactly one in the other. */
function assertAlike(before: unknown, after: unknown, unfit: Set<unknown>): void {
  const [pairs, taken] = [new Map<object, object>(), new Set<unknown>()];
  const compare = (one: unknown, other: unknown): void => {
    assert(!unfit.has(one), "what cannot be saved was not refused");
    if (typeof one !== "object" || one === null || SHARED.includes(one)) assert(Object.is(one, other), "a value differs");
    else if (pairs.has(one)) assert(pairs.get(one) === other, "one object has become two");
    else {
      assert(one !== other && !taken.has(other), "two objects have become one");
      pairs.set(one, other as object);
      taken.add(other);
    }
  };
  compare(before, after);
  for (const [one, other] of pairs) {
    assert(Object.getPrototypeOf(one) === Object.getPrototypeOf(other), "a class differs");
    const [ones, others] = [observed(one), observed(other)];
    assert(ones.length === others.length, "an object has other properties");
    for (const [at, value] of ones.entries()) compare(value, others[at]);
  }
}

/**
 * Evaluates the path in a save error, which is a JavaScript expression. Returns undefined if the path is shortened or contains a symbol.
 */
function follow(game: object, path: string): { value: unknown } | undefined {
  if (/…|Symbol\(/.test(path)) return undefined;
  const code = path.replace(/\.(keys|values)\(\)/g, ".$1().toArray()");
  return { value: new Function(`return ${code}`).call(game) };
}

test("a random graph is loaded as it was saved, or refused with a path", () => check(Game));
test("a random graph in a match with a schema is loaded or refused likewise", () => check(SyncedGame));

function check(logic: typeof Game): void {
  const counts = { loaded: 0, refused: 0, followed: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const [graph, host] = [new Graph(Math.imul(seed, 0x2545f491)), new MockHost(logic)];
    const { game } = host;
    game.value = graph.build();
    try {
      try {
        host.upgrade();
      } catch (error) {
        const path = /^TypeError: cannot save (this\.value.*), which holds /s.exec(String(error))?.[1];
        if (path === undefined || graph.unfit.size === 0) throw error;
        const reached = follow(game, path);
        assert(!reached || graph.unfit.has(reached.value), `${path} leads to something else`);
        counts.refused += 1;
        counts.followed += reached ? 1 : 0;
        continue;
      }
      assertAlike(game.value, host.game.value, graph.unfit);
      counts.loaded += 1;
    } catch (error) {
      throw Object.assign(error as Error, { message: `seed ${seed}: ${(error as Error).message}` });
    }
  }
  assert(counts.loaded > SEEDS / 2 && counts.followed > SEEDS / 10, JSON.stringify(counts));
}
