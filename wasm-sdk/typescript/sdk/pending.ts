// Resolves the values of a save that a function has to create, such as the `load` of `defineSave`. Until the rest is unpacked, a `Pending`
// placeholder stands for each.
//
// The author's code never sees a placeholder. Where it could, the object that holds one gets an accessor: reading it creates the value, or
// throws if there is a cycle.

import { contentsOf, propertiesOf, reachable } from "./contents.ts";

export class Pending {
  state: "waiting" | "making" | "made" = "waiting";
  value: unknown;

  constructor(
    readonly name: string,
    /** The index of this value's saved data in the resolver's `pieces`. */
    readonly piece: number,
    readonly make: (data: unknown) => unknown,
    /** Whether `make` is the author's code, and so may read anything that is reachable from the data. */
    readonly isAuthors = false,
  ) {}
}

/** Creates the pending values of one load, and replaces their placeholders with them. */
export class Resolver {
  /** The objects that hold a `Pending`. */
  readonly holders = new Set<object>();
  /** The first pending value whose `make` has thrown. */
  failed: Pending | undefined;
  /** For each object that has temporary accessors for its pending values, the function that removes them. */
  readonly #guarded = new Map<object, () => void>();
  readonly #seen: Set<unknown>;

  constructor(
    private readonly pieces: unknown[],
    known: object[],
  ) {
    this.#seen = new Set(known);
  }

  /** Creates all pending values, and replaces their placeholders. `all` must be in the order in which unpacking met them. */
  resolve(all: Pending[]): void {
    try {
      // What an object holds is mostly met after it, so this order needs few guards and no deep recursion.
      for (const pending of all.toSorted((one, other) => other.piece - one.piece)) this.valueOf(pending);
    } finally {
      for (const unguard of this.#guarded.values()) unguard();
    }
    for (const holder of this.holders) this.#settle(holder);
  }

  valueOf(held: unknown): unknown {
    if (!(held instanceof Pending)) return held;
    if (held.state === "made") return held.value;
    if (held.state === "making") throw new TypeError(`a ${held.name} is needed while it is being loaded. Close that cycle in \`link\``);
    held.state = "making";
    try {
      const data = this.valueOf(this.pieces[held.piece]);
      if (held.isAuthors) this.#prepare(data);
      held.value = held.make(data);
    } catch (error) {
      this.failed ??= held;
      throw error;
    }
    held.state = "made";
    return held.value;
  }

  #prepare(data: unknown): void {
    const holders = reachable([data], this.#seen, (one) => one instanceof Pending).filter((one) => this.holders.has(one));
    for (const holder of holders) {
      if (contentsOf(holder).some((held) => held instanceof Pending && held.state !== "made")) this.#guard(holder);
      else this.#settle(holder);
    }
  }

  #guard(holder: object): void {
    const prototype = Object.getPrototypeOf(holder);
    const getters = new Map<PropertyKey, [get: unknown, plain: PropertyDescriptor]>();
    for (const [key, plain] of pendingProperties(holder)) {
      const get = (): unknown => this.valueOf(plain.value);
      Object.defineProperty(holder, key, { get, set: (value) => Object.defineProperty(holder, key, { ...plain, value }) });
      getters.set(key, [get, plain]);
    }
    if (holder instanceof Map || holder instanceof Set) {
      // Entries have no getters, but each use of them begins by looking up a method.
      const get = (_: object, key: PropertyKey): unknown => {
        this.#settleEntries(holder);
        Object.setPrototypeOf(holder, prototype);
        return Reflect.get(holder, key);
      };
      if (!Reflect.setPrototypeOf(holder, new Proxy(Object.create(prototype), { get }))) this.#settleEntries(holder);
    }
    this.#guarded.set(holder, () => {
      Object.setPrototypeOf(holder, prototype);
      for (const [key, [get, plain]] of getters)
        if (Object.getOwnPropertyDescriptor(holder, key)?.get === get) Object.defineProperty(holder, key, plain);
    });
  }

  #settle(holder: object): void {
    for (const [key, { value }] of pendingProperties(holder)) Object.defineProperty(holder, key, { value: this.valueOf(value) });
    if (holder instanceof Map || holder instanceof Set) this.#settleEntries(holder);
    this.holders.delete(holder);
  }

  /**
   * Replaces the placeholders in a Map or a Set. All entries are reinserted, so that they keep their order. It uses the built-in methods,
   * since a subclass may override them.
   */
  #settleEntries(holder: Map<unknown, unknown> | Set<unknown>): void {
    const [{ entries, clear }, put] = holder instanceof Map ? [Map.prototype, Map.prototype.set] : [Set.prototype, Set.prototype.add];
    const settled = [...entries.call(holder)].map((entry) => entry.map((held) => this.valueOf(held)));
    clear.call(holder);
    for (const entry of settled) Reflect.apply(put, holder, entry);
  }
}

function pendingProperties(holder: object): [PropertyKey, PropertyDescriptor][] {
  return propertiesOf(holder)
    .map((key): [PropertyKey, PropertyDescriptor] => [key, Object.getOwnPropertyDescriptor(holder, key) as PropertyDescriptor])
    .filter(([, { value }]) => value instanceof Pending);
}
