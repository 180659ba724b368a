// Implements `structuredClone` as the HTML standard defines it. It does not recurse, so a linked list of any length can be cloned.

type Fields = Record<string, unknown>;
type ViewClass = new (buffer: ArrayBufferLike, offset: number, length: number) => object;

const ERRORS: Record<string, ErrorConstructor> = { EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError };
const BOXES = [Boolean, Number, String, BigInt];
const UNFIT = [Promise, WeakMap, WeakSet, WeakRef, FinalizationRegistry, Symbol, Iterator];

const nameOfView = Object.getOwnPropertyDescriptor(Object.getPrototypeOf(Int8Array.prototype), Symbol.toStringTag)?.get;

function refuse(what: string): never {
  throw new DOMException(`cannot clone ${what}`, "DataCloneError");
}

export function structuredClone<V>(root: V, options?: { transfer?: Iterable<unknown> }): V {
  const transferred = [...(options?.transfer ?? [])];
  if (!transferred.every((one): one is ArrayBuffer => one instanceof ArrayBuffer && !one.detached)) {
    refuse("with a `transfer` of anything but an ArrayBuffer that is not detached");
  }
  if (new Set(transferred).size < transferred.length) refuse("with a `transfer` of the same buffer twice");
  const copies = new Map<object, object>();

  function copyOf(value: unknown): unknown {
    if (typeof value === "function" || typeof value === "symbol") refuse(`a ${typeof value}`);
    if (typeof value !== "object" || value === null) return value;
    const copy = copies.get(value) ?? shell(value, copyOf);
    copies.set(value, copy);
    return copy;
  }

  const clone = copyOf(root) as V;
  // A map's iterator also visits what is added meanwhile.
  for (const [value, copy] of copies) fill(value, copy, copyOf);
  for (const buffer of transferred as ArrayBuffer[]) buffer.transfer(0);
  return clone;
}

/** Creates a copy of `value` of the same kind, but still without the objects that it holds. */
function shell(value: object, copyOf: (value: unknown) => unknown): object {
  if (Array.isArray(value)) return value.length === 0 ? [] : Object.assign([], { length: value.length });
  if (Object.getPrototypeOf(value) === Object.prototype) return {};
  if (value instanceof Map) return new Map();
  if (value instanceof Set) return new Set();
  if (value instanceof Date) return new Date(value.getTime());
  if (value instanceof RegExp) return new RegExp(value.source, value.flags);
  if (value instanceof SharedArrayBuffer) return value;
  if (value instanceof ArrayBuffer) {
    if (value.detached) refuse("an ArrayBuffer that is detached");
    const buffer = new ArrayBuffer(value.byteLength, value.resizable ? { maxByteLength: value.maxByteLength } : undefined);
    new Uint8Array(buffer).set(new Uint8Array(value));
    return buffer;
  }
  if (ArrayBuffer.isView(value)) {
    const View: ViewClass = Reflect.get(globalThis, nameOfView?.call(value) ?? "DataView");
    return new View(copyOf(value.buffer) as ArrayBuffer, value.byteOffset, (value as Uint8Array).length ?? value.byteLength);
  }
  if (value instanceof DOMException) return new DOMException(value.message, value.name);
  if (value instanceof Error) {
    const Kind = (Object.hasOwn(ERRORS, value.name) && ERRORS[value.name]) || Error;
    const error = new Kind(Object.hasOwn(value, "message") ? value.message : undefined);
    return Object.defineProperty(error, "stack", { value: value.stack, writable: true, configurable: true });
  }
  if (BOXES.some((Box) => value instanceof Box)) return Object(value.valueOf());
  const unfit = UNFIT.find((Kind) => value instanceof Kind);
  return unfit ? refuse(`a ${unfit.name}`) : {};
}

function fill(value: object, copy: object, copyOf: (value: unknown) => unknown): void {
  if (Array.isArray(copy) || Object.getPrototypeOf(copy) === Object.prototype) {
    for (const key of Object.keys(value)) {
      const item = copyOf((value as Fields)[key]);
      if (key === "__proto__") Object.defineProperty(copy, key, { value: item, writable: true, enumerable: true, configurable: true });
      else (copy as Fields)[key] = item;
    }
  } else if (copy instanceof Map) {
    for (const [key, item] of value as Map<unknown, unknown>) copy.set(copyOf(key), copyOf(item));
  } else if (copy instanceof Set) {
    for (const item of value as Set<unknown>) copy.add(copyOf(item));
  } else if (copy instanceof Error && Object.hasOwn(value, "cause")) {
    Object.defineProperty(copy, "cause", { value: copyOf((value as Error).cause), writable: true, configurable: true });
  }
}
