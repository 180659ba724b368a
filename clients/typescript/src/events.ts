// A typed event emitter.

import { bindMembers } from "./handles.js";

// biome-ignore lint/suspicious/noExplicitAny: the arguments of a handler are in the type of each class's events.
type Handlers = Record<string, (...args: any[]) => void>;

/**
 * An emitted event, kept so that it can be replayed to handlers that subscribe later. Calling it records the current handlers. Calling the
 * function that it returns delivers the event to the handlers added since.
 */
export type Missed = () => () => void;

export class Events<E extends { [name in keyof E]: Handlers[string] }> {
  /** @internal Gets each event while it is set. */
  keeper: ((missed: Missed) => void) | undefined = undefined;
  readonly #handlers = new Map<keyof E, Set<Handlers[string]>>();

  constructor() {
    bindMembers(this);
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
    this.keeper?.(() => {
      const early = this.#of(name);
      return () => {
        const late = this.#of(name).filter((handler) => !early.includes(handler));
        // A handler that has taken the place of an early one, as in an effect that runs again, must not hear the event a second time.
        if (this.#of(name).length === early.length + late.length) callAll(late, args);
      };
    });
    callAll(this.#of(name), args);
  }

  #of(name: keyof E): Handlers[string][] {
    return Array.from(this.#handlers.get(name) ?? []);
  }
}

function callAll(handlers: Handlers[string][], args: unknown[]): void {
  for (const handler of handlers) {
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
