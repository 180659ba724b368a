// What the parts of the adapter for Rapier share. They go by the names of exports and properties, which minified builds keep.

/** Rapier's exports, or one of its objects. */
// biome-ignore lint/suspicious/noExplicitAny: the SDK cannot import the types of a package that a project may lack.
export type Rapier = any;

/** Saves what the objects of one class have in Rapier's memory. */
export interface Carrier {
  /** The keys that lead from such an object to each of its pointers. */
  paths: string[][];
  /** Returns data for `load`, or a text that says why there is none. The object must go on as if it had not been saved. */
  save(object: Rapier): object | string;
  /** Returns a new object, of which only the pointers are used. */
  load(data: Rapier): Rapier;
}

/** Replaces a method, if this version has it. `call` runs the original. */
export function wrap(holder: Rapier, name: string, by: (self: Rapier, call: () => Rapier, args: Rapier[]) => unknown): void {
  const original = holder[name];
  if (!original) return;
  holder[name] = function (this: unknown, ...args: unknown[]): unknown {
    return by(this, () => original.apply(this, args), args);
  };
}

/** Has `hook` run first in a method of up to three parameters, if this version has it. Unlike `wrap`, a call allocates nothing. */
export function before(holder: Rapier, name: string, hook: (self: Rapier, first: Rapier) => unknown): void {
  const original = holder[name];
  if (!original) return;
  holder[name] = function (this: unknown, first: unknown, second: unknown, third: unknown): unknown {
    hook(this, first);
    return original.call(this, first, second, third);
  };
}

/** An object of Rapier's own class with the same pointers, on which no method of a subclass runs. */
export function asPlain(kind: Rapier, object: Rapier): Rapier {
  return Object.assign(Object.create(kind.prototype), object);
}

/** A saved result of a getter, as Rapier returns it: a vector is a new object, or is written into `target`. */
export function answer(saved: Rapier, target?: object): unknown {
  if (Object(saved) !== saved || "handle" in saved) return saved;
  const copy = target ?? Object.create(Object.getPrototypeOf(saved));
  for (const key of Object.keys(saved)) copy[key] = answer(saved[key], copy[key]);
  return copy;
}
