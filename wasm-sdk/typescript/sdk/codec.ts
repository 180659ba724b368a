// The codecs that convert between a script's values and message payloads: JSON and binary.

import { engine, type Payload } from "./host.ts";
import { fromJson, STORED, toJson } from "./json.ts";

export interface Codec {
  /** Throws for a value that would not come back equal. `what` names it in the error. */
  encode(value: unknown, what?: string, leeway?: typeof STORED): Payload;
  decode(payload: Payload): unknown;
}

export const CODECS: Record<"json" | "binary", Codec> = {
  json: {
    encode: (value, what = "a payload", leeway = STORED) => (value === undefined ? "null" : toJson(what, value, leeway)),
    decode: (payload) => (payload === "" ? undefined : fromJson(payload as string)),
  },
  binary: {
    encode(value) {
      if (value instanceof Uint8Array) return value;
      if (typeof value === "string") return value.toWellFormed();
      throw new TypeError("a payload of a module with the codec binary is a Uint8Array or a string");
    },
    decode: (payload) => (typeof payload === "string" ? engine.encode(payload) : payload),
  },
};

/** Decodes data that another module may have written. If it is not JSON, it is returned undecoded. */
export function decodeForeign(decode: Codec["decode"], data: Payload): unknown {
  try {
    return decode(data);
  } catch {
    return data;
  }
}
