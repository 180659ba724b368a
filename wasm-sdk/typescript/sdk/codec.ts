// The codecs that convert between a script's values and message payloads: JSON and binary.

import { engine, type Payload } from "./host.ts";

export interface Codec {
  encode(value: unknown): Payload;
  decode(payload: Payload): unknown;
}

const { parse, stringify } = JSON;

export const CODECS: Record<"json" | "binary", Codec> = {
  json: {
    encode: (value) => stringify(value) ?? "null",
    decode: (payload) => (payload === "" ? undefined : parse(payload as string)),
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
