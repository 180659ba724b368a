// Serializes a graph of objects as JSON, for `save`. `unpack.ts` reads it. Every packed value is restored exactly. For a value that cannot
// be, `pack` throws an error with its path.
//
// Saved matches are in databases, so every later version must read this format, and an earlier one refuses the kinds that it does not
// know. Strings, finite numbers, booleans, null and plain objects are written as plain JSON. Everything else is an array that begins with
// its kind. Objects are numbered in the order in which they are met.
//
//   ["undefined"], ["number", text], ["bigint", text]
//   ["same", number]                        an object that was met before
//   ["array", items], ["set", items], ["map", entries], ["date", text], ["regexp", source, flags]
//   ["bare", fields], ["class", fields, name]   the name is that in `static classes`
//   ["instance", object, name, index]       an object of any other class; the index is its class's among the saved classes, if any
//   ["view", base64, kind]                  a view of all of a new buffer, which has no number
//   ["buffer", base64], ["buffer of", number of such a view]
//   ["window", buffer, kind, offset, length]    any other view; it is numbered after its buffer
//   ["with", object, properties, isExtensible]  properties are key, flags, value or getter, and setter, in turn
//   ["symbol", key], ["well-known", key]    `Symbol.for(key)`, `Symbol[key]`
//   ["named", place]                        a function or symbol of the top level
//   ["made", field]                         the function that the match's constructor puts into this field
//   ["arrow", piece, place], ["bound", piece, place]   a function of arrows.ts: its `this` is a piece, and its origin has a name
//   ["defined", piece, name, index]         an object of a class with `defineSave`: the piece is what its `save` has returned
//   ["pointer", piece, adapter]             a pointer into WebAssembly: the piece is what that adapter needs to make it again
//   ["pieces", [root, ...]], ["piece", place]   what lies too deep is cut off, and follows as a piece of its own
//   ["tree", base64, rest]                  the root of a match with a schema, in an array: engine/tree.c has packed what is plain in it

import { adapters, isPointer } from "./adapters.ts";
import { recipeOf } from "./arrows.ts";
import { BASES, type Classes, ClassWriter, type Kind, type SavedClass, VIEWS } from "./classes.ts";
import { hasChanged, isTopLevel, type NameWriter, topLevel } from "./constants.ts";
import { isProxy, pathTo, propertiesOf } from "./contents.ts";
import { definedSaves } from "./define-save.ts";
import { engine } from "./host.ts";
import { failure } from "./origins.ts";
import { ACCESSOR, CONFIGURABLE, type Constant, ENUMERABLE, type Fields, WRITABLE } from "./unpack.ts";

export { unpack } from "./unpack.ts";

/** The context for saving a match's fields: the top-level values, classes and functions that they may refer to. */
export interface Surroundings {
  names: NameWriter;
  /** An output list, to which `pack` adds the packed objects that belong to the script's top level. */
  constants: Constant[];
  /** An output list, to which `pack` adds the classes that `static classes` does not name. */
  classes: SavedClass[];
  /** Maps each function that the constructor has put into a field to the name of that field. */
  made: Map<unknown, string>;
  /** Whether the root is packed in the binary tree format of engine/tree.c. Only versions that support schemas can read it. */
  asTree?: boolean;
}

/**
 * The maximum nesting depth of one piece of a save. Deeper objects become separate pieces, so that neither this file nor the engine's JSON
 * code can overflow the stack.
 */
const DEPTH_MAX = 24;

const VIEW_KINDS = new Map<object, string>(Object.entries(VIEWS).map(([kind, { prototype }]) => [prototype, kind]));

const { getOwnPropertyDescriptor, getPrototypeOf, isExtensible } = Object;
const { ownKeys } = Reflect;

const bare = (fields: Fields): unknown => ["bare", fields];

class Unfit {
  constructor(
    readonly value: unknown,
    readonly what: string,
  ) {}
}

/** Serializes the object graph at `root` to a JSON value. `known` objects, such as the match, are not saved: the loader has its own. */
export function pack(root: unknown, classes: Classes, known: object[] = [], surroundings?: Surroundings): unknown {
  const numbers = new Map(known.map((object, number) => [object, number]));
  const kinds = new ClassWriter(classes, surroundings);
  /**
   * The packed form of each value that the loader recreates from a separate piece: functions of arrows.ts, objects with `defineSave`, and
   * WebAssembly pointers.
   */
  const remade = new Map<unknown, unknown[]>();
  const savedAs = new Map<unknown, unknown>();
  /** The WebAssembly pointers still to be packed. They come last, since a pointer's owner may be met after others that share it. */
  const pointers: [pointer: object, packed: unknown[], unfit: string][] = [];
  /** Maps each buffer that was written as part of a view to the object number of that view. */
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
    const recipe = recipeOf(value);
    if (surroundings && recipe && isTopLevel(recipe.origin)) {
      if (!remade.has(value)) remade.set(value, [recipe.kind, pieces.push(recipe.owner) - 1, surroundings.names.placeOf(recipe.origin)]);
      return remade.get(value);
    }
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
    if (Array.isArray(value)) return prototype === Array.prototype ? array(value, depth) : instance(value, prototype, depth);
    if (prototype === Object.prototype) return record(value, depth);
    if (prototype === null) return record(value, depth, bare);
    if (BASES.has(prototype) || prototype === ArrayBuffer.prototype) return builtIn(value, prototype, depth);
    return instance(value, prototype, depth);
  }

  function instance(value: object, prototype: object | null, depth: number): unknown {
    if (remade.has(value)) return remade.get(value);
    const kind = prototype && !BASES.has(prototype) ? kinds.kindOf(value, prototype) : "an array of another class than Array";
    if (typeof kind === "string") {
      if (adapters.length === 0 || !isPointer(value)) throw new Unfit(value, kind);
      pointers.push([value, remake(value, "pointer", "a pointer into WebAssembly"), kind]);
      return remade.get(value);
    }
    if (definedSaves.has(prototype as object)) return defined(value, kind);
    const { name, base, index } = kind;
    if (Array.isArray(value) !== (base === Array.prototype)) throw new Unfit(value, `a ${name} that is not what its class says`);
    const isRecord = base === Object.prototype;
    // Earlier versions can read this form.
    if (isRecord && index === undefined) return record(value, depth, (fields) => ["class", fields, name]);
    const packed = isRecord ? record(value, depth) : Array.isArray(value) ? array(value, depth) : builtIn(value, base, depth);
    return index === undefined ? ["instance", packed, name] : ["instance", packed, name, index];
  }

  /** Registers a value for the loader to recreate, and returns its packed form for the caller to complete. Throws for a top-level value. */
  function remake(value: object, form: string, what: string): unknown[] {
    if (surroundings && isTopLevel(value))
      throw new Unfit(value, `${what} from the top level, of which a new version has its own. Make it in a field, or in \`start\``);
    const packed = [form];
    remade.set(value, packed);
    return packed;
  }

  function defined(value: object, { name, index }: Kind): unknown {
    const packed = remake(value, "defined", `a ${name}`);
    let data: unknown;
    try {
      data = definedSaves.get(getPrototypeOf(value))?.save(value);
    } catch (error) {
      throw failure(`cannot save this${pathTo(root, value, known, savedAs)}: the \`save\` of ${name} has failed`, error);
    }
    if (data === value || data === undefined) throw new Unfit(value, `a ${name}, whose \`save\` must return its data`);
    savedAs.set(value, data);
    packed.push(pieces.push(data) - 1, name, ...(index === undefined ? [] : [index]));
    return packed;
  }

  function describePointers(): void {
    const all = adapters.map((adapter) => adapter.describe([...numbers.keys()]));
    for (const [pointer, packed, unfit] of pointers.splice(0)) {
      const answers = all.map((described) => described.get(pointer));
      const at = answers.findIndex((data) => typeof data === "object");
      if (at < 0) throw new Unfit(pointer, String(answers.find(Boolean) ?? unfit));
      savedAs.set(pointer, answers[at]);
      packed.push(pieces.push(answers[at]) - 1, adapters[at].name);
    }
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
    const items: unknown[] = [];
    for (let at = 0; at < length; at++) items[at] = any(value[at], depth);
    return ["array", items];
  }

  function builtIn(value: object, prototype: object, depth: number): unknown {
    if (viewed.has(value)) return ["buffer of", viewed.get(value)];
    const kind = VIEW_KINDS.get(prototype);
    const packed = kind !== undefined && ArrayBuffer.isView(value) ? view(value, kind, depth) : slotsOf(value, prototype, depth);
    const keys = propertiesOf(value);
    return keys.length > 0 || !isExtensible(value) ? described(value, packed, keys, depth) : packed;
  }

  /**
   * Packs the internal contents of a Map, Set, Date, RegExp or ArrayBuffer. It reads them through the built-in `prototype`, because a
   * subclass may override the methods.
   */
  function slotsOf(value: object, prototype: object, depth: number): unknown {
    meet(value);
    if (prototype === Map.prototype && has(() => Reflect.get(prototype, "size", value))) {
      const entries: unknown[] = [];
      for (const [key, item] of Map.prototype.entries.call(value)) entries.push([any(key, depth), any(item, depth)]);
      return ["map", entries];
    }
    if (prototype === Set.prototype && has(() => Reflect.get(prototype, "size", value))) {
      const items: unknown[] = [];
      for (const item of Set.prototype.values.call(value)) items.push(any(item, depth));
      return ["set", items];
    }
    const time = (): number => Date.prototype.getTime.call(value);
    if (prototype === Date.prototype && has(time)) return ["date", String(time())];
    if (prototype === RegExp.prototype && has(() => Reflect.get(prototype, "source", value)))
      return ["regexp", (value as RegExp).source, (value as RegExp).flags];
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

  /**
   * Packs an object together with its property descriptors. This is needed for holes, symbol keys, accessors, and properties that are not
   * enumerable, writable or configurable.
   */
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
    while (packed.length < pieces.length || pointers.length > 0) {
      if (packed.length === pieces.length) describePointers();
      packed.push(any(pieces[packed.length], 0));
    }
    return packed.length > 1 ? ["pieces", packed] : packed[0];
  } catch (error) {
    if (!(error instanceof Unfit)) throw error;
    const path = pathTo(root, error.value, known, savedAs);
    throw new TypeError(`cannot save this${path}, which holds ${error.what}`);
  }
}

/** Whether the first `count` properties are as an assignment creates them: writable, enumerable and configurable, with a string key. */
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

/** Whether `read` neither throws nor returns false. It tests that an object really is of the built-in type that its prototype suggests. */
function has(read: () => unknown): boolean {
  try {
    return read() !== false;
  } catch {
    return false;
  }
}
