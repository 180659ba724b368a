// Functions that can be made again for a loaded object, because they have captured nothing but `this` and the top level. The build finds
// them in the author's classes, and writes the calls of this module (`src/carry/arrows.rs`).

/** Evaluates one arrow function of a class for its `this`. */
export type Maker = (this: object) => object;

/** On such a function: the object that is its `this`, and its maker or the method that it binds. */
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
  /** The maker, or the method. */
  origin: object;
  owner: object;
}

/** By the prototype of a class: the arrow functions that each of its objects gets, by field. */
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

/** Stands for `method.bind(owner)`, whatever `method` turns out to be. */
export function bound(method: { bind(owner: object): Marks }, owner: object): object {
  const made = method.bind(owner);
  if (method.bind !== Function.prototype.bind) return made;
  made[OWNER] = owner;
  made[METHOD] = method;
  return made;
}

/** How a function is made again. None if the build has not marked it, or if it has properties besides its name and length. */
export function recipeOf(one: unknown): Recipe | undefined {
  if (typeof one !== "function" || !Object.hasOwn(one, OWNER) || Reflect.ownKeys(one).length > 4) return undefined;
  const { [OWNER]: owner, [MAKER]: maker, [METHOD]: method } = one as Marks;
  return { kind: maker ? "arrow" : "bound", origin: maker ?? method, owner } as Recipe;
}
