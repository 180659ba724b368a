// Decides which classes can have their objects saved, and which class such an object gets when a later version loads it.
//
// A class is identified by its name in `static classes`, or else like a constant: by its file and its variable (constants.ts). Listing a
// class in `static classes` is the author's promise that its objects have no state beyond their properties. An unlisted class is refused
// at any sign of more state. An adapter makes that promise for the classes of its package, and a class with `defineSave` needs none.

import { adaptedClasses, adapters, isPointer } from "./adapters.ts";
import { arrow, arrowFields } from "./arrows.ts";
import {
  hasChanged,
  isInItsFile,
  isTopLevel,
  keyOf,
  type Name,
  type NameWriter,
  nameAt,
  rootOf,
  variablesNamed,
  weakOnes,
} from "./constants.ts";
import { isProxy } from "./contents.ts";
import { definedSaves } from "./define-save.ts";
import { HIDING } from "./facts.ts";

export type Classes = Record<string, { prototype: object }>;

/**
 * A class as a save records it: the index of its name, whether another file has a variable of that name, and a hash of the source of the
 * package classes that it is or extends.
 */
export type SavedClass = [place: number, hasNamesake: 0 | 1, hash: number];

type ViewClass = { new (buffer: ArrayBuffer, offset?: number, length?: number): ArrayBufferView; prototype: object };

export const VIEWS: Record<string, ViewClass> = {
  ...{ Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array },
  ...{ Float16Array, Float32Array, Float64Array, BigInt64Array, BigUint64Array, DataView },
};

/** The prototypes of the built-in classes that a saved class may extend. */
export const BASES = new Set<object>([Object, Array, Map, Set, Date, RegExp, ...Object.values(VIEWS)].map((kind) => kind.prototype));

/** Matches a private member in a class's source, as the bundler prints it or as a compiler has transpiled it. */
const PRIVATE = /^\t+(?:(?:async|get|set) )?\*?#[\p{ID_Continue}$]+(?: =|;|\()|\b_+(?:classPrivate|privateAdd)/mu;

const sourceOf = (one: unknown): string => Function.prototype.toString.call(one);
const fileOf = (one: object): string => String(Reflect.get(one, "fileName"));
const ownValue = (holder: object, key: PropertyKey): unknown => Object.getOwnPropertyDescriptor(holder, key)?.value;
const packageOf = (code: object): string | undefined => /^(.*\/)?node_modules\/(@[^/]+\/)?[^/]+/.exec(fileOf(code))?.[0];

/** A prototype chain, up to the built-in class that it extends. */
class Lineage {
  readonly prototypes: object[] = [];
  /** For each of `prototypes`, its constructor, or else one of its methods. */
  readonly code: object[] = [];
  /** The built-in prototype at which the chain ends: one of `BASES`. */
  readonly base: object = Object.prototype;

  constructor(prototype: object) {
    let one: object | null = prototype;
    for (; one && !BASES.has(one); one = Object.getPrototypeOf(one)) {
      this.prototypes.push(one);
      if (isProxy(one)) return;
      const holder = one;
      const values = ["constructor", ...Reflect.ownKeys(one)].map((key) => ownValue(holder, key));
      const code = values.find((value) => typeof value === "function");
      if (code) this.code.push(code);
    }
    this.base = one ?? Object.prototype;
  }

  get hasPrivateMembers(): boolean {
    return this.code.some((code) => PRIVATE.test(sourceOf(code)));
  }

  /** Whether the chain has a proxy, or a class of the engine or the SDK. Their objects have more state than their properties. */
  get isBuiltIn(): boolean {
    const isOurs = (code: object): boolean => sourceOf(code).endsWith("[native code]\n}") || fileOf(code).startsWith("rookery:");
    return this.prototypes.some(isProxy) || this.code.some(isOurs);
  }

  get hashOfPackages(): number {
    const text = this.code.filter(packageOf).map(sourceOf).join();
    let hash = 0;
    for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
    return hash;
  }
}

/** How the class of an object is recorded in a save. */
export interface Kind {
  name: string;
  base: object;
  /** The class's index among the saved classes. Undefined if `static classes` names it. */
  index?: number;
}

/** Collects the classes that one save uses, and checks that their objects can be saved. */
export class ClassWriter {
  readonly #listed: Map<object, string>;
  readonly #adapted = adaptedClasses();
  readonly #kinds = new Map<object, Kind>();

  constructor(
    listed: Classes,
    private readonly surroundings?: { names: NameWriter; classes: SavedClass[] },
  ) {
    this.#listed = new Map(Object.entries({ ...this.#adapted, ...listed }).map(([name, { prototype }]) => [prototype, name]));
  }

  /** Returns how to record the object's class. For an object that cannot be saved, returns a description instead, such as `a Promise`. */
  kindOf(object: object, prototype: object): Kind | string {
    const kind = this.#kinds.get(prototype) ?? this.#judge(object, prototype);
    if (typeof kind === "string") return kind;
    this.#kinds.set(prototype, kind);
    if (weakOnes.length === 0 || definedSaves.has(prototype) || !weakOnes.some((weak) => weak.has(object))) return kind;
    const what = `a ${kind.name}, of which a WeakMap or WeakSet knows more`;
    if (Object.hasOwn(this.#adapted, kind.name)) return `${what}. Keep that in a Map of the match`;
    return kind.index === undefined ? kind : `${what}. ${listing(kind.name)}`;
  }

  #judge(object: object, prototype: object): Kind | string {
    const lineage = new Lineage(prototype);
    const { base } = lineage;
    const tag = Object.prototype.toString.call(object).slice("[object ".length, -1);
    const own = ownValue(prototype, "constructor");
    const isClass = typeof own === "function" && own.prototype === prototype;
    // A package's class may have been renamed by a bundler, and the author knows it by a variable.
    const variable = isClass && packageOf(own) ? keyOf(own) : undefined;
    const name = typeof variable === "string" && variable !== "default" ? variable : String(prototype.constructor?.name || tag);
    const listed = this.#listed.get(prototype);
    const isOrdinary = tag === "Object" && listed !== undefined;
    const isDefined = definedSaves.has(prototype);
    if (!isDefined) {
      if (lineage.prototypes.some((one) => definedSaves.has(one)))
        return `a ${name}, which extends a class with \`defineSave\`. Call that for ${name} too`;
      if (lineage.isBuiltIn && !isOrdinary) return `a ${name}`;
      if (isPointer(object)) return `a ${name}, which points into the memory of WebAssembly. Say how it is saved, with \`defineSave\``;
      if (lineage.hasPrivateMembers)
        return `a ${name}, whose private members cannot be read. Write \`private\` in place of \`#\`, or call \`defineSave\``;
    }
    // Code from before classes inherits the methods of a built-in one, and is none itself.
    if (listed !== undefined) return { name: listed, base: isOrdinary ? Object.prototype : base };
    const adapted: object[] = Object.values(this.#adapted);
    for (const home of isDefined ? [] : lineage.code.filter((code) => !adapted.includes(code)).map(packageOf)) {
      if (home && HIDING[home]) return `a ${name}, whose package has state of its own (${HIDING[home]}). ${listing(name)}`;
    }
    const named = isClass ? own : prototype;
    if (!this.surroundings || !isTopLevel(named)) {
      return `a ${name}, whose class is not declared or imported at the top level of a file. Do that, or write \`static classes = { ${name} }\``;
    }
    if (!isClass && hasChanged(prototype)) return "an object whose prototype the match has changed";
    const { names, classes } = this.surroundings;
    const place = names.placeOf(named);
    const hasNamesake = variablesNamed(rootOf(names.names, place)[1]).length > 1;
    return { name, base, index: classes.push([place, hasNamesake ? 1 : 0, lineage.hashOfPackages]) - 1 };
  }
}

function listing(name: string): string {
  return `If it can do without that in a new version, write \`static classes = { ${name} }\`. Otherwise call \`defineSave\``;
}

/** The class that this version of the script has for a saved object. */
export interface Found {
  prototype: object;
  /** Adds the class's arrow function fields that a loaded object lacks, just as it gets new methods. Undefined if the class has none. */
  complete: ((object: object) => void) | undefined;
}

/** Resolves the classes that a save refers to, in the version of the script that loads it. */
export class ClassReader {
  readonly #found = new Map<string | number, Found>();
  private readonly listed: Classes;

  constructor(
    listed: Classes,
    private readonly saved: SavedClass[],
    private readonly names: Name[],
    /** The value that each of `names` refers to in this version of the script. */
    private readonly named: unknown[],
  ) {
    this.listed = { ...adaptedClasses(), ...listed };
  }

  /** Finds the class for a saved object, or returns a message that says why there is none. `base` is the object's prototype so far. */
  find(name: string, index: number | undefined, base: object): Found | string {
    const found = this.#found.get(index ?? name) ?? this.#search(name, index, base);
    if (typeof found !== "string") this.#found.set(index ?? name, found);
    return found;
  }

  /** Finds a saved class's prototype, without checking that it is still compatible. Returns a message if this version lacks it. */
  prototypeOf(name: string, index: number | undefined): object | string {
    const listed = Object.hasOwn(this.listed, name) ? this.listed[name] : undefined;
    const kind = index === undefined ? (listed ?? onlyClassNamed(name)) : (this.#atTopLevel(index) ?? listed);
    const prototype = typeof kind === "function" || kind === listed ? Reflect.get(Object(kind), "prototype") : kind;
    if (Object(prototype) === prototype) return prototype;
    const what = this.#what(name, index);
    if (name.includes(" of ")) return ofAnotherBuild(what);
    return `${what}, whose class this version lacks. If it has another name or file, write \`static classes = { ${name}: TheClass }\``;
  }

  #what(name: string, index: number | undefined): string {
    return `a ${index === undefined ? name : nameAt(this.names, this.saved[index][0])}`;
  }

  #search(name: string, index: number | undefined, base: object): Found | string {
    const [prototype, what] = [this.prototypeOf(name, index), this.#what(name, index)];
    if (typeof prototype === "string") return prototype;
    const lineage = new Lineage(prototype);
    const isListed = Object.values(this.listed).some((one) => one.prototype === prototype);
    if (!(isListed && base === Object.prototype && index === undefined)) {
      if (lineage.base !== base || lineage.isBuiltIn) return `${what}, whose class extends another built-in one in this version`;
      if (lineage.hasPrivateMembers) return `${what}, whose class has private members in this version`;
    }
    if (index !== undefined && !isListed && lineage.hashOfPackages !== this.saved[index][2]) {
      return `${what}, whose class comes from a package that has changed. If its objects still fit, write \`static classes = { ${name} }\``;
    }
    const makers = lineage.prototypes.flatMap((one) => Object.entries(arrowFields.get(one) ?? {}));
    const complete = (object: object): void => {
      for (const [key, maker] of makers) {
        if (Object.hasOwn(object, key)) continue;
        Reflect.defineProperty(object, key, { value: arrow(maker, object), writable: true, enumerable: true, configurable: true });
      }
    };
    return { prototype, complete: makers.length > 0 ? complete : undefined };
  }

  #atTopLevel(index: number): unknown {
    const [place, hasNamesake] = this.saved[index];
    // A variable that has left its file is looked for in the others, where it would be mistaken for its namesake.
    return hasNamesake && !isInItsFile(this.names, place) ? undefined : this.named[place];
  }
}

/** Builds the error message for something that an adapter saved with another version of its package, and that this version cannot load. */
export function ofAnotherBuild(what: string): string {
  const ours = adapters.map(({ name }) => name).join(" and ") || "no such package";
  return `${what}, and this version has ${ours}. Only the same version of the package can load it`;
}

/** Returns the top-level class of this name, if there is exactly one. It is the fallback when `static classes` no longer lists it. */
function onlyClassNamed(name: string): unknown {
  const candidates = variablesNamed(name).filter((one) => typeof one === "function");
  return candidates.length === 1 ? candidates[0] : undefined;
}

/** Whether the object's classes assign the field `key`, other than as an arrow function that `Found.complete` would add. */
export function assignsOtherwise(object: object, key: string): boolean {
  const { prototypes, code } = new Lineage(Object.getPrototypeOf(object));
  if (prototypes.some((one) => Object.hasOwn(arrowFields.get(one) ?? {}, key))) return false;
  return code.map(sourceOf).some((source) => source.includes(`\t${key} = `) || source.includes(`this.${key} = `));
}
