// Makes ordinary game pages work inside a timeline's sandboxed frame. The node injects this script before all others of the page. It
// provides no protection: that is the sandbox's job.

// A document without an origin has no storage and no cookies, and throws when a script looks for them.
for (const name of ["localStorage", "sessionStorage"]) {
  /** @type {Map<string, string>} */
  const items = new Map();
  /** @type {Storage} */
  const value = {
    get length() {
      return items.size;
    },
    key: (index) => [...items.keys()][index] ?? null,
    getItem: (key) => items.get(key) ?? null,
    setItem: (key, item) => void items.set(key, String(item)),
    removeItem: (key) => void items.delete(key),
    clear: () => items.clear(),
  };
  Object.defineProperty(window, name, { value });
}
Object.defineProperty(document, "cookie", { value: "", writable: true });

// A client that does not know timelines must not join a live match, even where a proxy gives players and operators one origin.
for (const name of ["WebSocket", "WebTransport"]) {
  const construct = () => {
    throw new Error("a page in a timeline cannot connect to a server");
  };
  if (name in window) Reflect.set(window, name, new Proxy(Reflect.get(window, name), { construct }));
}
