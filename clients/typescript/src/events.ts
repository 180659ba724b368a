// Handlers by name, with types.

// biome-ignore lint/suspicious/noExplicitAny: the arguments of a handler are in the type of each class's events.
type Handlers = Record<string, (...args: any[]) => void>;

export class Events<E extends { [name in keyof E]: Handlers[string] }> {
  readonly #handlers = new Map<keyof E, Set<Handlers[string]>>();

  // Vue, Valtio and others call methods with a proxy as `this`, which has no private fields. So every method and getter is bound.
  constructor() {
    for (let owner = Object.getPrototypeOf(this); owner !== Object.prototype; owner = Object.getPrototypeOf(owner)) {
      for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
        if (name === "constructor" || Object.getOwnPropertyDescriptor(this, name)) continue;
        for (const part of ["value", "get", "set"] as const) if (member[part]?.bind) member[part] = member[part].bind(this);
        Object.defineProperty(this, name, member);
      }
    }
  }

  /** Subscribes `handler` to the event `name`. Returns a function that unsubscribes it. */
  on<N extends keyof E>(name: N, handler: E[N]): () => void {
    const handlers = this.#handlers.get(name) ?? new Set();
    this.#handlers.set(name, handlers.add(handler));
    return () => this.off(name, handler);
  }

  off<N extends keyof E>(name: N, handler: E[N]): void {
    this.#handlers.get(name)?.delete(handler);
  }

  protected isHeard(name: keyof E): boolean {
    return !!this.#handlers.get(name)?.size;
  }

  protected emit(name: keyof E, ...args: unknown[]): void {
    for (const handler of Array.from(this.#handlers.get(name) ?? [])) {
      try {
        handler(...args);
      } catch (error) {
        // A fault in one handler must not keep the others from hearing, and shows like any other that nobody caught.
        queueMicrotask(() => {
          throw error;
        });
      }
    }
  }
}
