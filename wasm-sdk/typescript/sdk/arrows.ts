// Marks the functions that can be recreated for a loaded object, because they capture nothing but `this` and top-level variables. The
// build finds them in the author's classes, and inserts the calls to this module (`src/carry/arrows.rs`).

/** Creates one of a class's arrow functions for the object that is passed as `this`. */
export type Maker = (this: object) => object;

/**
 * The key under which a recreatable function stores the object that is its `this`. `MAKER` is the key of the function that creates it, and
 * `METHOD` that of the method that it binds.
 */
export const OWNER = Symbol("this");
const MAKER = Symbol("maker");
const METHOD = Symbol("method");

interface Marks {
  [OWNER]?: object;
  [MAKER]?: Maker;
  [METHOD]?: object;
}

export interface Recipe {
  kind: "arrow" | "bound";
  /** The `Maker` that creates the arrow function, or the method that was bound. */
  origin: object;
  owner: object;
}

/** Maps a class's prototype to the makers of the arrow functions that each of its objects gets, by field name. */
export const arrowFields = new Map<object, Record<string, Maker>>();

export function declareFields(kind: { prototype: object }, makers: Record<string, Maker>): void {
  arrowFields.set(kind.prototype, makers);
}

export function arrow(maker: Maker, owner: object): object {
  const made: Marks = maker.call(owner);
  made[OWNER] = owner;
  made[MAKER] = maker;
  return made;
}

/**
 * Replaces `method.bind(owner)` in the author's code, and marks the result as recreatable. It also works if `method` has a `bind` of its
 * own, and then marks nothing.
 */
export function bound(method: { bind(owner: object): Marks }, owner: object): object {
  const made = method.bind(owner);
  if (method.bind !== Function.prototype.bind) return made;
  made[OWNER] = owner;
  made[METHOD] = method;
  return made;
}

/**
 * Returns how to recreate a function after a load. Undefined if the build has not marked it, or if it has properties besides its name and
 * length.
 */
export function recipeOf(one: unknown): Recipe | undefined {
  if (typeof one !== "function" || !Object.hasOwn(one, OWNER) || Reflect.ownKeys(one).length > 4) return undefined;
  const { [OWNER]: owner, [MAKER]: maker, [METHOD]: method } = one as Marks;
  return { kind: maker ? "arrow" : "bound", origin: maker ?? method, owner } as Recipe;
}
