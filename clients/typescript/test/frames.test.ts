import assert from "node:assert/strict";
import { test } from "node:test";
import { copyPayload, readFrame, readPayload, writeFrame } from "../src/frames.js";
import { pack, unpack } from "../src/msgpack.js";
import { golden, goldenRequests } from "./golden.js";

// Fields of the golden messages that are payloads, in the order of their depth.
const PAYLOADS = ["data", "result", "value"];

/** The message with its payloads as values, so that both encodings can be compared. */
function plain(value: unknown, codec: "json" | "binary"): unknown {
  if (Array.isArray(value)) return value.map((item) => plain(item, codec));
  if (value === null || typeof value !== "object" || value instanceof Uint8Array) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, field]) => {
      // `details` is an object of the protocol, whatever its keys are called.
      if (PAYLOADS.includes(key)) return [key, readPayload(codec, field)];
      return [key, plain(field, codec)];
    }),
  );
}

test("both encodings of every golden message are the same message", () => {
  for (const { name, json, msgpack } of golden()) {
    const isBinary = name.endsWith("_binary") || name === "match_data_key";
    const codec = isBinary ? "binary" : "json";
    const fromText = plain(readFrame(JSON.stringify(json)), codec);
    assert.deepEqual(plain(readFrame(new Uint8Array(msgpack)), codec), fromText, name);
  }
});

test("every golden request is packed as it was", () => {
  for (const bytes of goldenRequests()) {
    const message = unpack(new Uint8Array(bytes)) as Record<string, unknown>;
    const again = pack(message);
    assert.deepEqual(unpack(again), message);
    assert.equal(again.length, bytes.length, `not in its shortest form: ${JSON.stringify(message)}`);
  }
});

test("numbers, texts and lists of every size come back from MessagePack", () => {
  const numbers = [
    0,
    1,
    127,
    128,
    255,
    256,
    65535,
    65536,
    2 ** 32 - 1,
    2 ** 32,
    2 ** 40 + 7,
    2 ** 53 - 1,
    -1,
    -32,
    -33,
    -70000,
    -(2 ** 40),
    0.5,
    1e300,
  ];
  const texts = [0, 31, 32, 255, 256, 65536].map((length) => "é".repeat(length / 2) + "x".repeat(length % 2));
  const lists = [0, 15, 16, 65536].map((length) => new Array(length).fill(1));
  const maps = [15, 16, 65536].map((length) => Object.fromEntries(new Array(length).fill(0).map((_, index) => [`k${index}`, index])));
  const bytes = [0, 255, 256, 65536].map((length) => new Uint8Array(length).fill(7));
  for (const value of [...numbers, ...texts, ...lists, ...maps, ...bytes, null, true, false]) assert.deepEqual(unpack(pack(value)), value);
});

test("a frame that is cut short is refused, not half read", () => {
  const frame = pack({ type: "match.data", data: new Uint8Array([1, 2, 3]), seq: 2 ** 40 });
  for (let length = 0; length < frame.length; length++) assert.throws(() => unpack(frame.subarray(0, length)), RangeError);
});

test("payloads are JSON or bytes, as the application gave them", () => {
  const message = { type: "match.send", match: "m", data: { x: [1, "é"] } };
  assert.deepEqual(JSON.parse(writeFrame("json", message) as string).data, { x: [1, "é"] });
  assert.deepEqual(readPayload("json", readFrame(writeFrame("msgpack", message)).data), { x: [1, "é"] });
  const bytes = { type: "match.send", match: "m", data: new Uint8Array([0, 255, 126]) };
  assert.equal(JSON.parse(writeFrame("json", bytes) as string).data, "AP9+");
  assert.deepEqual(readPayload("binary", "AP9+"), bytes.data);
  assert.deepEqual(readFrame(writeFrame("msgpack", bytes)).data, bytes.data);
});

test("what was sent does not change with the application's object", () => {
  const position = { x: 1 };
  const copy = copyPayload(position);
  position.x = 2;
  assert.deepEqual(copy, { x: 1 });
  assert.equal(copyPayload(undefined), null);
  assert.throws(() => copyPayload(1n), TypeError);
});
