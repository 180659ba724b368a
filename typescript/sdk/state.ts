// A graph of objects as JSON, for `save`. `unpack.ts` reads it. What is packed comes back as it was; for anything else `pack` throws, with
// the path.
//
// Saved matches are in databases, so every later version must read this format, and an earlier one refuses the kinds that it does not know.
// Strings, finite numbers, booleans, null and plain objects are themselves. Everything else is an array that begins with its kind. Objects
// are numbered in the order in which they are met.
//
//   ["undefined"], ["number", text], ["bigint", text]
//   ["same", number]                        an object that was met before
//   ["array", items], ["set", items], ["map", entries], ["date", text], ["regexp", source, flags]
//   ["bare", fields], ["class", fields, name]
//   ["view", base64, kind]                  a view of all of a new buffer, which has no number
//   ["buffer", base64], ["buffer of", number of such a view]
//   ["window", buffer, kind, offset, length]    any other view; it is numbered after its buffer
//   ["with", object, properties, isExtensible]  properties are key, flags, value or getter, and setter, in turn
//   ["symbol", key], ["well-known", key]    `Symbol.for(key)`, `Symbol[key]`
//   ["named", place]                        a function or symbol of the top level
//   ["made", field]                         the function that the match's constructor puts into this field
//   ["pieces", [root, ...]], ["piece", place]   what lies too deep is cut off, and follows as a piece of its own
//   ["tree", base64, rest]                  the root of a match with a schema, in an array: engine/tree.c has packed what is plain in it

import { hasChanged, isTopLevel, type NameWriter, topLevel } from "./constants.ts";
import { isProxy, pathTo, propertiesOf } from "./contents.ts";
import { engine } from "./host.ts";
import { ACCESSOR, type Classes, CONFIGURABLE, type Constant, ENUMERABLE, type Fields, VIEWS, WRITABLE } from "./unpack.ts";

export { unpack } from "./unpack.ts";

/** What a match's fields may refer to beyond themselves. */
export interface Surroundings {
  names: NameWriter;
  /** Is filled with the packed objects that belong to the top level. */
  constants: Constant[];
  /** The fields into which the constructor has put these functions. */
  made: Map<unknown, string>;
  /** Whether the root is packed as a tree. Only versions that know schemas can read that. */
  asTree?: boolean;
}

/** The levels of one piece. So neither this file nor the engine's JSON comes near the end of the stack, whatever the graph. */
const DEPTH_MAX = 24;

const VIEW_KINDS = new Map<object, string>(Object.entries(VIEWS).map(([kind, { prototype }]) => [prototype, kind]));

/** A private member of a class as the bundler prints it, or as a compiler has replaced it. */
const PRIVATE = /^\t+(?:(?:async|get|set) )?\*?#[\p{ID_Continue}$]+(?: =|;|\()|\b_+(?:classPrivate|privateAdd)/mu;

const { getOwnPropertyDescriptor, getPrototypeOf, isExtensible } = Object;
const { ownKeys } = Reflect;

const bare = (fields: Fields): unknown => ["bare", fields];

class Unfit {
  constructor(
    readonly value: unknown,
    readonly what: string,
  ) {}
}

/** `known` are objects that the reader has itself, such as the match. */
export function pack(root: unknown, classes: Classes, known: object[] = [], surroundings?: Surroundings): unknown {
  const numbers = new Map(known.map((object, number) => [object, number]));
  const names = new Map(Object.entries(classes).map(([name, { prototype }]) => [prototype, name]));
  const checked = new Set<object>();
  /** Buffers that were written as part of a view, with its number. */
  const viewed = new Map<object, number>();
  const pieces = [root];

  function any(value: unknown, depth: number): unknown {
    if (typeof value === "object") {
      if (value === null) return value;
      const number = numbers.get(value);
      if (number !== undefined) return ["same", number];
      return depth < DEPTH_MAX ? object(value, depth + 1) : ["piece", pieces.push(value) - 1];
    }
    if (typeof value === "number") {
      if (value === 0 && 1 / value < 0) return ["number", "-0"];
      return value - value === 0 ? value : ["number", String(value)];
    }
    if (typeof value === "string" || typeof value === "boolean") return value;
    if (value === undefined) return ["undefined"];
    if (typeof value === "bigint") return ["bigint", String(value)];
    if (typeof value === "symbol") {
      const [key, name] = [Symbol.keyFor(value), String(value.description).slice("Symbol.".length)];
      if (key !== undefined) return ["symbol", key];
      if (Reflect.get(Symbol, name) === value) return ["well-known", name];
    }
    if (surroundings && isTopLevel(value)) return ["named", surroundings.names.placeOf(value)];
    if (surroundings?.made.has(value)) return ["made", surroundings.made.get(value)];
    throw new Unfit(value, `a ${typeof value} that is not declared at the top level`);
  }

  function meet(value: object): void {
    if (surroundings && isTopLevel(value)) {
      surroundings.constants.push([numbers.size, surroundings.names.placeOf(value), hasChanged(value) ? 1 : 0]);
    }
    numbers.set(value, numbers.size);
  }

  function object(value: object, depth: number): unknown {
    if (isProxy(value)) throw new Unfit(value, "a Proxy");
    const prototype = getPrototypeOf(value);
    if (Array.isArray(value)) {
      if (prototype !== Array.prototype) throw new Unfit(value, "an array of another class than Array");
      return array(value, depth);
    }
    if (prototype === Object.prototype) return record(value, depth);
    if (prototype === null) return record(value, depth, bare);
    const name = names.get(prototype);
    if (name !== undefined && checked.has(prototype)) return record(value, depth, (fields) => ["class", fields, name]);
    if (Object.prototype.toString.call(value) !== "[object Object]") return builtIn(value, prototype, depth);
    const kind = prototype.constructor?.name;
    if (hasPrivateMembers(prototype)) throw new Unfit(value, `a ${kind}, whose private members cannot be read`);
    if (name === undefined) throw new Unfit(value, `a ${kind}: name the class in \`static classes = { ${kind} }\``);
    checked.add(prototype);
    return object(value, depth);
  }

  function record(value: object, depth: number, wrap?: (fields: Fields) => unknown): unknown {
    meet(value);
    const keys = ownKeys(value);
    if (!(isExtensible(value) && areOrdinary(value, keys, keys.length))) return described(value, wrap?.({}) ?? {}, keys, depth);
    const fields: Fields = { ...value };
    for (let at = 0; at < keys.length; at++) {
      const held = fields[keys[at] as string];
      // Most values stay as they are, and a call costs more than this test.
      if (typeof held === "string" || (typeof held === "number" && held !== 0 && held - held === 0)) continue;
      fields[keys[at] as string] = any(held, depth);
    }
    return wrap ? wrap(fields) : fields;
  }

  function array(value: unknown[], depth: number): unknown {
    meet(value);
    const keys = ownKeys(value);
    const { length } = value;
    // Indices come first, and then `length`.
    const isPlain = keys.length === length + 1 && keys[length] === "length" && isExtensible(value) && areOrdinary(value, keys, length);
    if (!isPlain) return described(value, ["array", []], keys, depth);
    const items = value.slice();
    for (let at = 0; at < length; at++) items[at] = any(items[at], depth);
    return ["array", items];
  }

  function builtIn(value: object, prototype: object, depth: number): unknown {
    if (viewed.has(value)) return ["buffer of", viewed.get(value)];
    const kind = VIEW_KINDS.get(prototype);
    const packed = kind !== undefined && ArrayBuffer.isView(value) ? view(value, kind, depth) : slotsOf(value, prototype, depth);
    const keys = propertiesOf(value);
    return keys.length > 0 || !isExtensible(value) ? described(value, packed, keys, depth) : packed;
  }

  function slotsOf(value: object, prototype: object, depth: number): unknown {
    meet(value);
    if (prototype === Map.prototype && has(() => (value as Map<unknown, unknown>).size)) {
      const entries: unknown[] = [];
      for (const [key, item] of value as Map<unknown, unknown>) entries.push([any(key, depth), any(item, depth)]);
      return ["map", entries];
    }
    if (prototype === Set.prototype && has(() => (value as Set<unknown>).size)) {
      const items: unknown[] = [];
      for (const item of value as Set<unknown>) items.push(any(item, depth));
      return ["set", items];
    }
    if (prototype === Date.prototype) return ["date", String((value as Date).getTime())];
    if (prototype === RegExp.prototype) return ["regexp", (value as RegExp).source, (value as RegExp).flags];
    if (prototype === ArrayBuffer.prototype) {
      if (isFixed(value)) return ["buffer", new Uint8Array(value as ArrayBuffer).toBase64()];
      throw new Unfit(value, "an ArrayBuffer that is resizable or detached");
    }
    throw new Unfit(value, `a ${prototype.constructor?.name || Object.prototype.toString.call(value).slice("[object ".length, -1)}`);
  }

  function view(value: ArrayBufferView, kind: string, depth: number): unknown {
    const { buffer } = value;
    const isNew = !numbers.has(buffer) && !viewed.has(buffer) && !(surroundings && isTopLevel(buffer));
    if (isNew && isFixed(buffer) && value.byteLength === buffer.byteLength && isExtensible(buffer) && ownKeys(buffer).length === 0) {
      viewed.set(buffer, numbers.size);
      meet(value);
      return ["view", new Uint8Array(buffer).toBase64(), kind];
    }
    if (!numbers.has(buffer) && (ownKeys(buffer).length > 0 || !isExtensible(buffer))) throw new Unfit(buffer, "a buffer with properties");
    // The reader needs the buffer at once, so it is never a piece of its own.
    const packed = numbers.has(buffer) ? ["same", numbers.get(buffer)] : object(buffer, depth);
    meet(value);
    return ["window", packed, kind, value.byteOffset, kind === "DataView" ? value.byteLength : (value as Uint8Array).length];
  }

  /** For objects with holes, symbols as keys, accessors, or properties that are hidden or fixed. */
  function described(value: object, packed: unknown, keys: (string | symbol)[], depth: number): unknown {
    const properties: unknown[] = [];
    for (const key of keys) {
      const { get, set, writable, enumerable, configurable, value: held } = getOwnPropertyDescriptor(value, key) as PropertyDescriptor;
      const isAccessor = writable === undefined;
      if ([get, set].some((one) => one && !(surroundings && isTopLevel(one)))) throw new Unfit(value, `an accessor ${String(key)}`);
      const flags = (isAccessor ? ACCESSOR : writable ? WRITABLE : 0) | (enumerable ? ENUMERABLE : 0) | (configurable ? CONFIGURABLE : 0);
      properties.push(any(key, depth), flags, any(isAccessor ? get : held, depth), isAccessor ? any(set, depth) : 0);
    }
    return ["with", packed, properties, isExtensible(value)];
  }

  function tree(): unknown {
    const rest: unknown[] = [];
    const bytes = engine.packTree([root], numbers, topLevel, rest);
    return ["tree", bytes.toBase64(), rest.map((value) => any(value, 0))];
  }

  try {
    const packed: unknown[] = surroundings?.asTree ? [tree()] : [];
    for (let place = packed.length; place < pieces.length; place++) packed.push(any(pieces[place], 0));
    return packed.length > 1 ? ["pieces", packed] : packed[0];
  } catch (error) {
    if (!(error instanceof Unfit)) throw error;
    const path = pathTo(root, error.value, known);
    throw new TypeError(`cannot save this${path}, which holds ${error.what}`);
  }
}

/** Whether the first `count` properties are such as an assignment makes. */
function areOrdinary(object: object, keys: (string | symbol)[], count: number): boolean {
  for (let at = 0; at < count; at++) {
    const property = getOwnPropertyDescriptor(object, keys[at]) as PropertyDescriptor;
    if (!(property.writable && property.enumerable && property.configurable)) return false;
  }
  // Symbols come last.
  return typeof keys[count - 1] !== "symbol";
}

function isFixed(buffer: object): boolean {
  return (
    getPrototypeOf(buffer) === ArrayBuffer.prototype && has(() => !(buffer as ArrayBuffer).resizable && !(buffer as ArrayBuffer).detached)
  );
}

/** Whether an object is what its prototype says. */
function has(read: () => unknown): boolean {
  try {
    return read() !== false;
  } catch {
    return false;
  }
}

function hasPrivateMembers(prototype: object): boolean {
  for (let one: object | null = prototype; one; one = getPrototypeOf(one)) {
    if (typeof one.constructor === "function" && PRIVATE.test(Function.prototype.toString.call(one.constructor))) return true;
  }
  return false;
}
