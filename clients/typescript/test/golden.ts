// Loads the golden frames of the server's own tests, in both encodings, from protocol/tests/golden.

import { readFileSync } from "node:fs";

const FOLDER = "../../protocol/tests/golden";

export interface GoldenMessage {
  name: string;
  json: { type: string; [field: string]: unknown };
  msgpack: Uint8Array;
}

/** Every message of the server, as JSON and as MessagePack. */
export function golden(): GoldenMessage[] {
  const packed = new Map(lines("messages.msgpack.txt").map(named));
  return lines("messages.json.txt").map((line) => {
    const [name, text] = named(line);
    return { name, json: JSON.parse(text), msgpack: Buffer.from(packed.get(name) ?? "", "hex") };
  });
}

/** Requests in MessagePack that the server must understand. */
export function goldenRequests(): Uint8Array[] {
  return lines("requests.msgpack.txt").map((line) => Buffer.from(line, "hex"));
}

function lines(file: string): string[] {
  return readFileSync(`${FOLDER}/${file}`, "utf8").split("\n").filter(Boolean);
}

function named(line: string): [string, string] {
  const space = line.indexOf(" ");
  return [line.slice(0, space), line.slice(space + 1)];
}
