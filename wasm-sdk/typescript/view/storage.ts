// Gives each player's iframe its own namespace in all browser storage except cookies. Iframes of one origin otherwise share their storage,
// and would all be the same player.

import type { Page } from "./player.ts";

export function separate(page: Page, prefix: string): void {
  for (const name of ["localStorage", "sessionStorage"] as const) {
    Object.defineProperty(page, name, { value: partOf(page[name], prefix), configurable: true });
  }
  const rename = (object: object | undefined, method: string): void => {
    const shared = object && Reflect.get(object, method);
    if (shared) Reflect.set(object, method, (name: string, ...rest: unknown[]) => shared.call(object, prefix + name, ...rest));
  };
  rename(page.navigator.locks, "request");
  rename(page.indexedDB, "open");
  rename(page.indexedDB, "deleteDatabase");
  page.BroadcastChannel = class extends page.BroadcastChannel {
    constructor(name: string) {
      super(prefix + name);
    }
  };
}

/** Returns a `Storage` that exposes only the keys of `shared` that have the prefix. */
function partOf(shared: Storage, prefix: string): Storage {
  const keys = (): string[] => Object.keys(shared).flatMap((key) => (key.startsWith(prefix) ? [key.slice(prefix.length)] : []));
  const part: Storage = {
    getItem: (key) => shared.getItem(prefix + key),
    setItem: (key, value) => shared.setItem(prefix + key, value),
    removeItem: (key) => shared.removeItem(prefix + key),
    key: (index) => keys()[index] ?? null,
    clear: () => keys().forEach(part.removeItem),
    get length() {
      return keys().length;
    },
  };
  // Items are properties too.
  const item = (key: string | symbol): string | undefined => part.getItem(String(key)) ?? undefined;
  return new Proxy(part, {
    get: (_, key) => (key in part ? Reflect.get(part, key) : item(key)),
    set: (_, key, value) => Reflect.set(shared, prefix + String(key), value),
    deleteProperty: (_, key) => Reflect.deleteProperty(shared, prefix + String(key)),
    has: (_, key) => key in part || item(key) !== undefined,
    ownKeys: keys,
    getOwnPropertyDescriptor: (_, key) =>
      item(key) === undefined ? undefined : { value: item(key), enumerable: true, configurable: true, writable: true },
  });
}
