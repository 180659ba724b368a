// Modifies objects that the application has seen and may have frozen. Each function changes its object in place and returns it. If the
// write fails, it returns a modified copy (the "successor"), which the caller must store instead of the original.

type Keyed = Map<unknown, unknown> | Set<unknown>;
type Fields = Record<string | number, unknown>;

const PLAIN = { writable: true, enumerable: true, configurable: true };
let originals: WeakMap<object, unknown> | undefined;
// An assignment is far cheaper than any check, and an exception costs far more. So `put` just assigns until one write is refused. It always checks
// if a bundler has dropped strict mode, since a refusal is silent then.
let mayAssign = (function (this: unknown) {
  return this === undefined;
})();

/** Returns an identity that an object shares with all its successors: the copies that replace it when it is frozen. */
export function identityOf(value: unknown): unknown {
  return originals?.get(value as object) ?? value;
}

/** Returns a shallow copy of a struct, list, map or set, registered as the replacement of `old`. */
export function successorOf<T extends object>(old: T): T {
  const copy = old instanceof Map ? new Map(old) : old instanceof Set ? new Set(old) : Array.isArray(old) ? old.slice() : { ...old };
  originals ??= new WeakMap();
  originals.set(copy, identityOf(old));
  return copy as T;
}

/** Sets a field of a struct, or an item or the length of a list. */
export function put<T extends object>(object: T, name: string | number, value: unknown): T {
  if (mayAssign && typeof value !== "object") {
    try {
      return putOwn(object, name, value);
    } catch {
      mayAssign = false;
    }
  }
  return putChecked(object, name, value);
}

/** Sets a field of an object that the application has not seen yet. */
export function putOwn<T extends object>(object: T, name: string | number, value: unknown): T {
  // Indexes have an assignment of their own, which keeps the engine's code for names fast.
  if (typeof name === "number") (object as unknown[])[name] = value;
  else if (name === "__proto__") Object.defineProperty(object, name, { ...PLAIN, value });
  else (object as Fields)[name] = value;
  return object;
}

/** Deletes a field of a struct, or leaves a gap in a list. */
export function drop<T extends object>(object: T, name: string | number): T {
  return Reflect.deleteProperty(object, name) ? object : drop(successorOf(object), name);
}

/** Sets a row of a map, or adds a member to a set. */
export function putKey<T extends Keyed>(rows: T, key: unknown, row?: unknown): T {
  return edit(rows, (own) => (own instanceof Map ? own.set(key, row) : own.add(key)));
}

export function dropKey<T extends Keyed>(rows: T, key: unknown): T {
  return edit(rows, (own) => own.delete(key));
}

/** Applies `change` to a map or a set, or to a replacement copy if it throws. Immer freezes collections with methods that throw. */
export function edit<T extends Keyed>(rows: T, change: (rows: Keyed) => unknown): T {
  try {
    change(rows);
    return rows;
  } catch {
    const successor = successorOf(rows);
    change(successor);
    return successor;
  }
}

/** Sets a field, and reads it back to check the write, since a setter such as MobX's may store its own copy of the value. */
function putChecked<T extends object>(object: T, name: string | number, value: unknown): T {
  if (holds(object, name, value)) return object;
  if (name === "__proto__") Reflect.defineProperty(object, name, { ...PLAIN, value });
  else Reflect.set(object, name, value);
  return holds(object, name, value) ? object : putOwn(successorOf(object), name, value);
}

function holds(object: object, name: string | number, value: unknown): boolean {
  return Object.is((object as Fields)[name], value) && (value !== undefined || name in object);
}
