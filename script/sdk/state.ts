// The fields of a match as JSON, for `save` and `load`. Saved matches are in databases, so every later version must read this format.
//
// Strings, finite numbers, booleans, null and plain objects are themselves. Everything else is an array that begins with its kind. Objects
// are numbered in the order in which they are met, and one that is met again is ["same", number].

export type Classes = Record<string, { prototype: object }>;
type Fields = Record<string, unknown>;

const VIEWS: Record<string, new (buffer: ArrayBuffer) => ArrayBufferView> = {
  ...{ Int8Array, Uint8Array, Uint8ClampedArray, Int16Array, Uint16Array, Int32Array, Uint32Array },
  ...{ Float32Array, Float64Array, BigInt64Array, BigUint64Array, DataView },
};

class Unfit extends TypeError {
  path = "";
}

/**
 * `known` are objects that the reader has itself, such as the match. Without `classes`, objects of classes become plain ones, as with
 * `structuredClone`.
 */
export function pack(root: unknown, classes?: Classes, known: object[] = []): unknown {
  const numbers = new Map(known.map((object, number) => [object, number]));
  const names = new Map(Object.entries(classes ?? {}).map(([name, { prototype }]) => [prototype, name]));

  function fields(object: object): Fields {
    const packed: Fields = { ...object };
    for (const key in packed) {
      try {
        packed[key] = any(packed[key]);
      } catch (error) {
        if (error instanceof Unfit) error.path = `.${key}${error.path}`;
        throw error;
      }
    }
    return packed;
  }

  function any(value: unknown): unknown {
    if (typeof value === "number") {
      if (value === 0 && 1 / value < 0) return ["number", "-0"];
      return value - value === 0 ? value : ["number", String(value)];
    }
    if (typeof value === "string" || typeof value === "boolean" || value === null) return value;
    if (value === undefined) return ["undefined"];
    if (typeof value === "bigint") return ["bigint", String(value)];
    if (typeof value !== "object") throw new Unfit(`a ${typeof value}`);
    if (numbers.has(value)) return ["same", numbers.get(value)];
    numbers.set(value, numbers.size);
    const prototype = Object.getPrototypeOf(value);
    if (prototype === Object.prototype) return fields(value);
    if (prototype === null) return ["bare", fields(value)];
    if (prototype === Array.prototype) return ["array", Array.from(value as unknown[], any)];
    if (prototype === Set.prototype) return ["set", Array.from(value as Set<unknown>, any)];
    if (prototype === Map.prototype) return ["map", Array.from(value as Map<unknown, unknown>, (entry) => entry.map(any))];
    if (value instanceof Date) return ["date", String(value.getTime())];
    const kind = prototype.constructor?.name;
    if (ArrayBuffer.isView(value) && Object.hasOwn(VIEWS, kind)) {
      return ["view", new Uint8Array(value.buffer, value.byteOffset, value.byteLength).toBase64(), kind];
    }
    if (Object.prototype.toString.call(value) !== "[object Object]") throw new Unfit(`a ${kind}`);
    if (!classes) return fields(value);
    if (!names.has(prototype)) throw new Unfit(`a ${kind}: name the class in \`static classes = { ${kind} }\``);
    return ["class", fields(value), names.get(prototype)];
  }

  try {
    return any(root);
  } catch (error) {
    if (!(error instanceof Unfit)) throw error;
    throw new TypeError(`${classes ? "cannot save this" : "cannot clone value"}${error.path}, which holds ${error.message}`);
  }
}

/** Takes what `pack` has made apart. */
export function unpack(root: unknown, classes: Classes = {}, known: object[] = []): unknown {
  const objects = [...known];

  function met<O extends object>(object: O): O {
    objects.push(object);
    return object;
  }

  function fields(object: Fields): Fields {
    for (const key in met(object)) object[key] = any(object[key]);
    return object;
  }

  function any(packed: unknown): unknown {
    if (typeof packed !== "object" || packed === null) return packed;
    if (!Array.isArray(packed)) return fields(packed as Fields);
    const [kind, body, name] = packed;
    switch (kind) {
      case "undefined":
        return undefined;
      case "number":
        return Number(body);
      case "bigint":
        return BigInt(body);
      case "same":
        return objects[body];
      case "bare":
        return Object.setPrototypeOf(fields(body), null);
      case "date":
        return met(new Date(Number(body)));
      case "array": {
        const array = met<unknown[]>([]);
        for (const item of body) array.push(any(item));
        return array;
      }
      case "set": {
        const set = met(new Set());
        for (const item of body) set.add(any(item));
        return set;
      }
      case "map": {
        const map = met(new Map());
        for (const [key, item] of body) map.set(any(key), any(item));
        return map;
      }
    }
    if (kind === "view" && VIEWS[name]) return met(new VIEWS[name](Uint8Array.fromBase64(body).buffer));
    if (kind === "class" && classes[name]) return Object.setPrototypeOf(fields(body), classes[name].prototype);
    throw new TypeError(`the saved state has a ${name ?? kind}, which is not in \`static classes\``);
  }

  return any(root);
}
