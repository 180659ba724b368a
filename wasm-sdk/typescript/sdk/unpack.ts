// Deserializes what `state.ts` packed; that file describes the format. Nothing here recurses, as older states can have any depth.

import { adapters } from "./adapters.ts";
import { arrow, bound, type Maker } from "./arrows.ts";
import { assignsOtherwise, type Classes, ClassReader, type Found, ofAnotherBuild, type SavedClass, VIEWS } from "./classes.ts";
import { lookUp, type Name, nameAt } from "./constants.ts";
import { pathTo, propertiesOf } from "./contents.ts";
import { definedSaves } from "./define-save.ts";
import { engine } from "./host.ts";
import { failure } from "./origins.ts";
import { Pending, Resolver } from "./pending.ts";

export type Fields = Record<string, unknown>;

/** A top-level object in a save: its object number, the index of its name, and whether the match has changed it. */
export type Constant = [number: number, place: number, hasChanged: 0 | 1];

/** The context for loading a match's fields: the top-level values, classes and functions that they may refer to. */
export interface Surroundings {
  names: Name[];
  constants: Constant[];
  classes: SavedClass[];
  /** The functions that the constructor has put into fields. */
  made: Map<string, unknown>;
  /** An output list, to which `unpack` adds the names of constants this version lacks. The fields get copies of their saved values. */
  missing: string[];
  /** An output list, to which `unpack` adds the calls of `defineSave`'s `link` functions. They must run after the match has its fields. */
  links: (() => void)[];
}

export const [WRITABLE, ENUMERABLE, CONFIGURABLE, ACCESSOR] = [1, 2, 4, 8];

/** An object or array of the parsed JSON, whose values are replaced in place. */
interface Frame {
  holder: Fields;
  /** The loaded object that will finally hold this frame's values. */
  owner: object;
  /** The keys of the object that is being unpacked. Undefined for an array. */
  keys: string[] | undefined;
  next: number;
  end: number;
  /** Whether the frame belongs to an unchanged constant. Its values are then not used, because this version has its own constant. */
  isUnused: boolean;
}

/** The class of the object being unpacked, as the name and index that `ClassReader` takes, and the frame that holds the object. */
type Of = [name: string, index: number | undefined, frame: Frame];

/** Rebuilds the graph of objects that `pack` has serialized. */
export function unpack(root: unknown, classes: Classes = {}, known: object[] = [], surroundings?: Surroundings): unknown {
  const { names = [], constants = [], made, missing, links } = surroundings ?? {};
  const named = lookUp(names);
  const kinds = new ClassReader(classes, surroundings?.classes ?? [], names, named);
  const constantsByNumber = new Map(constants.map((constant) => [constant[0], constant]));
  const objects = [...known];
  const stack: Frame[] = [];
  const cuts: [frame: Frame, key: string | number, place: number][] = [];
  /** The locations of the functions of arrows.ts that are still to be recreated. Each must wait for the object that is its `this`. */
  const unmade: [frame: Frame, key: string | number, packed: unknown[]][] = [];
  const incomplete: [object: object, complete: (object: object) => void][] = [];
  /** The deferred steps that fill collections and define properties, once all values are unpacked. */
  const fills: (() => void)[] = [];
  const changed: [constant: object, copy: object, place: number][] = [];
  const pieces: unknown[] = Array.isArray(root) && root[0] === "pieces" ? root[1] : [root];
  /** The values that are still to be created, by the index of the piece with their data. */
  const pendings = new Map<number, Pending>();
  const resolver = new Resolver(pieces, known);
  /** The deferred steps that restore the saved flags of the properties that held a `Pending`. */
  const locks: (() => void)[] = [];
  /**
   * The first value that this version cannot load: its placeholder and a description. The error comes later, since the value's path is
   * known only when everything else is unpacked.
   */
  let lack: [standIn: object, what: string] | undefined;
  /** The object that was unpacked last, and whether it is unused because an unchanged constant replaces it. */
  let [copy, isUnused]: [object, boolean] = [{}, false];

  function met(object: object, of?: Of): object {
    const complete = of && adopt(object, of);
    copy = object;
    isUnused = false;
    const constant = constantsByNumber.get(objects.length);
    const result = constant ? constantFor(object, constant) : object;
    objects.push(result);
    if (complete) incomplete.push([result, complete]);
    return result;
  }

  function adopt(object: object, [name, index, frame]: Of): Found["complete"] {
    const found = kinds.find(name, index, Object.getPrototypeOf(object));
    if (typeof found === "string") return void lacking(found, frame, object);
    Object.setPrototypeOf(object, found.prototype);
    return found.complete;
  }

  function constantFor(object: object, [, place, hasChanged]: Constant): object {
    const constant = named[place];
    if (!canStandFor(constant, object, hasChanged === 1)) {
      missing?.push(nameAt(names, place));
      return object;
    }
    if (hasChanged) changed.push([constant, object, place]);
    isUnused = !hasChanged;
    return constant;
  }

  function enter(holder: object, owner: object, keys?: string[]): void {
    stack.push({ holder: holder as Fields, owner, keys, next: 0, end: (keys ?? (holder as unknown[])).length, isUnused });
  }

  function record(fields: object, of?: Of): object {
    const result = met(fields, of);
    enter(fields, result, Object.keys(fields));
    return result;
  }

  /**
   * Records a value that this version cannot load, and returns a placeholder for it. The default placeholder is a function, so that it can
   * also stand for a getter.
   */
  function lacking(what: string, frame: Frame, standIn: object = () => {}): object {
    if (!frame.isUnused) lack ??= [standIn, what];
    return standIn;
  }

  function cannotLoad(value: unknown): string {
    const savedAs = new Map<unknown, unknown>();
    for (const one of pendings.values()) savedAs.set(one, pieces[one.piece]).set(one.value, pieces[one.piece]);
    return `cannot load this${pathTo(pieces[0], value, known, savedAs)}`;
  }

  /**
   * Returns the placeholder for the value that will be created from the saved piece `piece`. `find` supplies it, or returns a message if
   * this version cannot create the value.
   */
  function pending(piece: number, frame: Frame, find: () => Pending | string): object {
    const found = pendings.get(piece) ?? find();
    if (typeof found === "string") return lacking(found, frame);
    pendings.set(piece, found);
    resolver.holders.add(frame.owner);
    return found;
  }

  function defined(piece: number, name: string, index: number | undefined): Pending | string {
    const prototype = kinds.prototypeOf(name, index);
    if (typeof prototype === "string") return prototype;
    const definition = definedSaves.get(prototype);
    if (!definition) return `a ${name}, for which the top level of this version does not call \`defineSave\``;
    const link = (object: object, data: unknown): void => {
      try {
        definition.link?.(object, data);
      } catch (error) {
        throw failure(`${cannotLoad(object)}: the \`link\` of ${name} has failed`, error);
      }
    };
    const load = (data: unknown): object => {
      const object = definition.load(data);
      if (!Object.prototype.isPrototypeOf.call(prototype, object)) throw new TypeError(`it must return a ${name}`);
      links?.push(() => link(object, data));
      return object;
    };
    return new Pending(name, piece, load, true);
  }

  function pointer(piece: number, name: string): Pending | string {
    const adapter = adapters.find((one) => one.name === name);
    return adapter ? new Pending(name, piece, (data) => adapter.restore(data)) : ofAnotherBuild(`an object of ${name}`);
  }

  /** Unpacks one value and returns it. Its contents are unpacked later, when the frame that it pushes is processed. */
  function open(packed: object, frame: Frame, of?: Of): unknown {
    if (!Array.isArray(packed)) return record(packed, of);
    const kind = packed[0];
    const body = packed[1];
    switch (kind) {
      case "same":
        return objects[body];
      case "array": {
        const result = met(body, of);
        enter(body, result);
        return result;
      }
      case "class":
      case "instance":
        return open(body, frame, [packed[2], packed[3], frame]);
      case "undefined":
        return undefined;
      case "number":
        return Number(body);
      case "bigint":
        return BigInt(body);
      case "bare":
        return record(Object.setPrototypeOf(body, null));
      case "set":
        return collection(new Set(), body, of);
      case "map":
        return collection(new Map(), body.flat(), of);
      case "date":
        return met(new Date(Number(body)), of);
      case "regexp":
        return met(new RegExp(body, packed[2]), of);
      case "view":
        return met(new VIEWS[packed[2]](Uint8Array.fromBase64(body).buffer), of);
      case "buffer":
        return met(Uint8Array.fromBase64(body).buffer);
      case "buffer of":
        return (objects[body] as ArrayBufferView).buffer;
      case "window":
        return met(new VIEWS[packed[2]](open(body, frame) as ArrayBuffer, packed[3], packed[4]), of);
      case "with":
        return described(body, packed[2], packed[3], frame, of);
      case "tree":
        return tree(body, packed[2]);
      case "defined":
        return pending(body, frame, () => defined(body, packed[2], packed[3]));
      case "pointer":
        return pending(body, frame, () => pointer(body, packed[2]));
      case "symbol":
        return Symbol.for(body);
      case "well-known":
        return Reflect.get(Symbol, body);
      case "named":
        return named[body] ?? lacking(`${nameAt(names, body)}, which this version lacks`, frame);
      case "made":
        return made?.get(body) ?? lacking(`the function of this.${body}, which this version lacks`, frame);
    }
    throw new TypeError(`the saved state has a ${packed[2] ?? kind}, which only a later version of Rookery can load`);
  }

  function tree(base64: string, rest: unknown[]): unknown {
    const holes: [holder: object, key: unknown][] = [];
    const around = engine.unpackTree(Uint8Array.fromBase64(base64), objects, holes) as unknown[];
    enter(rest, rest);
    fills.push(() => {
      holes.forEach(([holder, key], at) => {
        if (rest[at] instanceof Pending) resolver.holders.add(holder);
        if (holder instanceof Map) holder.set(key, rest[at]);
        else (holder as Fields)[key as string] = rest[at];
      });
      pieces[0] = around[0];
    });
    return around;
  }

  function collection(object: Set<unknown> | Map<unknown, unknown>, items: unknown[], of?: Of): object {
    const isSet = object instanceof Set;
    const result = met(object, of);
    enter(items, result);
    fills.push(() => {
      // A class may have replaced these methods.
      if (isSet) for (const item of items) Set.prototype.add.call(object, item);
      else for (let at = 0; at < items.length; at += 2) Map.prototype.set.call(object, items[at], items[at + 1]);
    });
    return result;
  }

  function described(packed: object, properties: unknown[], isExtensible: boolean, frame: Frame, of?: Of): unknown {
    // The properties were packed after all else that the object holds.
    enter(properties, properties);
    const own = stack[stack.length - 1];
    const result = open(packed, frame, of);
    const object = copy;
    own.isUnused = isUnused;
    own.owner = result as object;
    if (!isUnused)
      fills.push(() => define(object, properties, isExtensible, (...fixed) => locks.push(() => Object.defineProperty(result, ...fixed))));
    return result;
  }

  function remake(): void {
    const remade = new Map<number, object>();
    for (const [frame, key, packed] of unmade) {
      const [kind, piece, place] = packed as [string, number, number];
      const [owner, origin] = [pieces[piece] as object, named[place]];
      if (typeof origin === "function") {
        const make = (self: unknown): object => (kind === "arrow" ? arrow(origin as Maker, self as object) : bound(origin, self as object));
        if (owner instanceof Pending)
          remade.set(
            piece,
            pending(piece, frame, () => new Pending(owner.name, piece, make)),
          );
        else if (!remade.has(piece)) remade.set(piece, make(owner));
        frame.holder[key] = remade.get(piece);
        continue;
      }
      // A field that the class has lost, or has turned into a method, goes as a method does.
      const isItsField = kind === "arrow" && frame.holder === owner && String(names[place][1]).endsWith(`.${key}`);
      if (isItsField && !assignsOtherwise(owner, key as string)) delete frame.holder[key];
      else frame.holder[key] = lacking(`the function ${nameAt(names, place)}, which this version lacks`, frame);
    }
  }

  enter(pieces, pieces);
  while (stack.length > 0) {
    const depth = stack.length;
    const frame = stack[depth - 1];
    const { holder, keys, end } = frame;
    let next = frame.next;
    while (next < end && stack.length === depth) {
      const key = keys ? keys[next++] : next++;
      const packed = holder[key];
      if (typeof packed !== "object" || packed === null) continue;
      const kind = Array.isArray(packed) && packed[0];
      if (kind === "piece") cuts.push([frame, key, (packed as number[])[1]]);
      else if (kind === "arrow" || kind === "bound") unmade.push([frame, key, packed as unknown[]]);
      else holder[key] = open(packed, frame);
    }
    frame.next = next;
    if (stack.length === depth) stack.pop();
  }
  for (const [{ holder, owner }, key, place] of cuts) {
    holder[key] = pieces[place];
    if (holder[key] instanceof Pending) resolver.holders.add(owner);
  }
  remake();
  for (const fill of fills) fill();
  if (lack) throw new TypeError(`${cannotLoad(lack[0])}: the saved state has ${lack[1]}`);
  for (const [constant, object, place] of changed) {
    if (!overwrite(constant, object)) throw new TypeError(`the match has changed ${nameAt(names, place)}, which this version has frozen`);
  }
  for (const [object, complete] of incomplete) complete(object);
  try {
    resolver.resolve([...pendings.values()]);
  } catch (error) {
    const { failed } = resolver;
    throw failed ? failure(`${cannotLoad(failed)}: the \`load\` of ${failed.name} has failed`, error) : error;
  }
  for (const lock of locks) lock();
  return pieces[0];
}

/** Defines an object's saved properties. One that holds a `Pending` stays configurable for now, and `lockLater` gets its final flags. */
function define(
  object: object,
  properties: unknown[],
  isExtensible: boolean,
  lockLater: (key: PropertyKey, flags: PropertyDescriptor) => void,
): void {
  for (let at = 0; at < properties.length; at += 4) {
    const [key, flags, value, set] = properties.slice(at, at + 4) as [PropertyKey, number, () => unknown, () => void];
    const common = { enumerable: (flags & ENUMERABLE) !== 0, configurable: (flags & CONFIGURABLE) !== 0 };
    const own = flags & ACCESSOR ? { get: value, set } : { value, writable: (flags & WRITABLE) !== 0 };
    const isPending = value instanceof Pending;
    if (isPending) lockLater(key, common);
    Object.defineProperty(object, key, { ...common, ...own, configurable: common.configurable || isPending });
  }
  if (!isExtensible) Object.preventExtensions(object);
}

/** Whether this version's `constant` can replace its saved `copy`, because it is the same kind of object. */
function canStandFor(constant: unknown, copy: object, hasChanged: boolean): constant is object {
  if (typeof constant !== "object" || constant === null || Object.getPrototypeOf(constant) !== Object.getPrototypeOf(copy)) return false;
  if (ArrayBuffer.isView(copy)) return copy.buffer === (constant as ArrayBufferView).buffer;
  // Saved views of it must fit.
  if (copy instanceof ArrayBuffer) return copy.byteLength === (constant as ArrayBuffer).byteLength;
  return !(hasChanged && copy instanceof RegExp && String(copy) !== String(constant));
}

/** Overwrites a constant with its saved copy's contents. Returns false if the constant does not allow that, such as when frozen. */
function overwrite(constant: object, copy: object): boolean {
  if (constant instanceof ArrayBuffer) new Uint8Array(constant).set(new Uint8Array(copy as ArrayBuffer));
  if (constant instanceof Date) Date.prototype.setTime.call(constant, Date.prototype.getTime.call(copy));
  if (constant instanceof Map) {
    Map.prototype.clear.call(constant);
    for (const [key, value] of Map.prototype.entries.call(copy)) Map.prototype.set.call(constant, key, value);
  }
  if (constant instanceof Set) {
    Set.prototype.clear.call(constant);
    for (const value of Set.prototype.values.call(copy)) Set.prototype.add.call(constant, value);
  }
  // All keys go, so that they come back in their saved order.
  if (Object.isExtensible(constant)) for (const key of propertiesOf(constant).reverse()) Reflect.deleteProperty(constant, key);
  else for (const key of propertiesOf(constant)) if (!Object.hasOwn(copy, key)) Reflect.deleteProperty(constant, key);
  const isCopied = (key: PropertyKey): boolean =>
    Reflect.defineProperty(constant, key, Object.getOwnPropertyDescriptor(copy, key) as PropertyDescriptor);
  return propertiesOf(copy).every(isCopied) && (Object.isExtensible(copy) || Reflect.preventExtensions(constant));
}
