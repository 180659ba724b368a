// Runtime helpers for interop between CommonJS and ES modules, in a match and in a page. `src/link.rs` generates the calls to them.

interface Module {
  exports: unknown;
  isBegun?: boolean;
  loaded?: boolean;
}

/** Runs a CommonJS module's code unless it has already started, and returns its exports. A module that threw runs again next time. */
export function load(module: Module, code: (exports: unknown, module: Module) => void): unknown {
  if (module.isBegun) return module.exports;
  module.isBegun = true;
  try {
    code.call(module.exports, module.exports, module);
    module.loaded = true;
  } finally {
    if (!module.loaded) Object.assign(module, { exports: {}, isBegun: false });
  }
  return module.exports;
}

export function missing(why: string): never {
  throw Object.assign(new Error(why), { code: "MODULE_NOT_FOUND" });
}

export function unknown(name: unknown): never {
  return missing(`${String(name)} is not in the build: \`require\` finds only what a string literal names`);
}

/** Returns a CommonJS module's default export: `exports.default` if it is marked as compiled from an ES module, or else `exports`. */
export function defaultOf(exports: { __esModule?: unknown; default?: unknown } | undefined): unknown {
  return exports?.__esModule ? exports.default : exports;
}

/** Builds the namespace object that `import *` returns for a CommonJS module. */
export function namespaceOf(exports: unknown, main: unknown): object {
  const source: object = typeof exports === "object" || typeof exports === "function" ? (exports ?? {}) : {};
  return forward(Object.create(Object.getPrototypeOf(source), { default: { value: main, enumerable: true } }), source);
}

const required = new Map<object, object>();

/** Builds the object that `require` returns for an ES module. */
export function exportsOf(namespace: object): object {
  const exports = required.get(namespace) ?? forward(Object.defineProperty({}, "__esModule", { value: true }), namespace);
  required.set(namespace, exports);
  return exports;
}

function forward(to: object, from: object): object {
  const isModule = Reflect.get(from, Symbol.toStringTag) === "Module";
  for (const key of Object.getOwnPropertyNames(from)) {
    // To ask an ES module about an export that is not evaluated yet would throw.
    const enumerable = isModule || Object.prototype.propertyIsEnumerable.call(from, key);
    if (!Object.hasOwn(to, key)) Object.defineProperty(to, key, { get: () => Reflect.get(from, key), enumerable });
  }
  return to;
}
