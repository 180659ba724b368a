// Types and helpers shared within the Rapier adapter. They rely only on export and property names, which minified builds keep.

/** Rapier's exports, or one of its objects. */
// biome-ignore lint/suspicious/noExplicitAny: the SDK cannot import the types of a package that a project may lack.
export type Rapier = any;

/** Saves and loads the state that the objects of one Rapier class have in Rapier's WebAssembly memory. */
export interface Carrier {
  /** The property paths from an object of this class to each of its WebAssembly pointers. */
  paths: string[][];
  /** Returns data for `load`, or a message that says why the object cannot be saved. Saving must not change the object's behaviour. */
  save(object: Rapier): object | string;
  /** Creates an object from the saved data. Only its WebAssembly pointers are used. */
  load(data: Rapier): Rapier;
}

/** Replaces a method with `by`, if this version of Rapier has it. `by` can run the original through `call`. */
export function wrap(holder: Rapier, name: string, by: (self: Rapier, call: () => Rapier, args: Rapier[]) => unknown): void {
  const original = holder[name];
  if (!original) return;
  holder[name] = function (this: unknown, ...args: unknown[]): unknown {
    return by(this, () => original.apply(this, args), args);
  };
}

/** Makes `hook` run before a method of up to three parameters, if this Rapier has it. Unlike with `wrap`, a call allocates nothing. */
export function before(holder: Rapier, name: string, hook: (self: Rapier, first: Rapier) => unknown): void {
  const original = holder[name];
  if (!original) return;
  holder[name] = function (this: unknown, first: unknown, second: unknown, third: unknown): unknown {
    hook(this, first);
    return original.call(this, first, second, third);
  };
}

/** Returns a shallow copy of `object` as an instance of Rapier's own class `kind`, with the same pointers but no subclass methods. */
export function asPlain(kind: Rapier, object: Rapier): Rapier {
  return Object.assign(Object.create(kind.prototype), object);
}

/** Returns a getter's saved result in the way that Rapier would: a vector is copied to a new object, or into `target`. */
export function answer(saved: Rapier, target?: object): unknown {
  if (Object(saved) !== saved || "handle" in saved) return saved;
  const copy = target ?? Object.create(Object.getPrototypeOf(saved));
  for (const key of Object.keys(saved)) copy[key] = answer(saved[key], copy[key]);
  return copy;
}
