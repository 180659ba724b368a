// Keeps the objects that the application holds, such as a match, working when a library wraps or freezes them.

/** Binds every method and getter. Vue, Valtio and others call them with a proxy as `this`, which has no private fields. */
export function bindMembers(handle: object): void {
  for (let owner = Object.getPrototypeOf(handle); owner !== Object.prototype; owner = Object.getPrototypeOf(owner)) {
    for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
      if (name === "constructor" || Object.getOwnPropertyDescriptor(handle, name)) continue;
      for (const part of ["value", "get", "set"] as const) if (member[part]?.bind) member[part] = member[part].bind(handle);
      Object.defineProperty(handle, name, member);
    }
  }
}

/** Turns the public fields into accessors, which `Object.freeze` does not affect. Each field must have been assigned before. */
export function keepWritable(handle: object): void {
  for (let [name, { value, writable, enumerable }] of Object.entries(Object.getOwnPropertyDescriptors(handle))) {
    if (!writable || !enumerable) continue;
    const set = (next: unknown) => {
      value = next;
    };
    Object.defineProperty(handle, name, { get: () => value, set });
  }
}
