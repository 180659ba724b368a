// Tests packed inputs. The seeded cases become a transcript: the other clients must produce the same frames, and
// node/runtime/src/matches/machine/scripts/inputs.rs plays those frames beside their JSON.

import assert from "node:assert/strict";
import { test } from "node:test";
import { readMark } from "../src/datagrams/envelope.js";
import type { RookeryError } from "../src/index.js";
import { Packer } from "../src/state/packing.js";
import { Receiver } from "../src/state/receiver.js";
import { MATCH } from "./model_server.js";
import { readTranscripts, toJson, writeTranscripts } from "./transcript.js";

const number = (name: string, more = {}) => ({ name, kind: "number", ...more });
const ANGLE = { scale: 256, unit: 2 * Math.PI };

/** The input schema, as the game in node/runtime/src/matches/machine/scripts/inputs.rs declares it. */
const SCHEMA = JSON.stringify([
  { type: 7, fields: [{ name: "way", kind: "enum", values: ["up", "süd"], optional: true }] },
  { type: "stop", fields: [] },
  { type: "fly", fields: [number("x"), { name: "on", kind: "bool" }] },
  {
    type: "pick",
    fields: [
      { name: "n", kind: "int", min: -5, max: 51, optional: true },
      { name: "how", kind: "enum", values: ["a", 'b"', ""] },
    ],
  },
  {
    type: "aim",
    fields: [
      { name: "at", kind: "struct", fields: [number("x", { min: -1, max: 1, scale: 16 }), number("y", ANGLE)], optional: true },
      number("push", { min: -1, max: 0.3, round: "float" }),
      number("far", { min: -1.1, max: 99, scale: 3, round: "grid" }),
      number("turn", { ...ANGLE, round: "grid" }),
    ],
  },
]);

const EDGES = [0, 1, -1, 0.3, -1.1, 1 + 2 ** -52, 5e-324, -1e-60, 1.5e-7, 2 ** 30 - 1, 1 - 2 ** 30, 2 ** 30, 1e15 - 1, 1e15, 1e300];

function record(seed: number) {
  const name = `seed ${seed}`;
  const random = (): number => {
    seed = (seed * 1664525 + 1013904223) % 2 ** 32;
    return seed / 2 ** 32;
  };
  const pick = <V>(...values: V[]): V => values[Math.floor(random() * values.length)] as V;
  const mostly = (value: unknown): unknown => (random() < 0.97 ? value : pick<unknown>(undefined, null, "1", [], {}, true, 0.5));
  const some = (): unknown => {
    const [x, steps] = [random() * 1.4 - 1, Math.floor(random() * 21) - 16];
    return mostly(pick(x, Math.fround(x), Number(x.toFixed(pick(1, 2, 3, 4, 5, 6))), steps / 16, (steps * Math.PI) / 128, pick(...EDGES)));
  };
  const makers: (() => object)[] = [
    () => ({ type: pick<unknown>(7, 7, 7, "7", "stop", "say"), way: mostly(pick("up", "süd", undefined)), note: mostly(undefined) }),
    () => ({ on: mostly(random() < 0.5), x: some(), type: mostly("fly") }),
    () => ({ type: "pick", n: mostly(pick(undefined, -6, -5, 0, 2.5, 3, 51, 52)), how: mostly(pick("a", 'b"', "")) }),
    () => ({ type: "aim", at: mostly(pick(undefined, { x: some(), y: some() })), push: some(), far: some(), turn: some() }),
  ];
  const receiver = new Receiver(
    () => new Error() as RookeryError,
    () => {},
  );
  const take = receiver.connection(
    () => {},
    () => {},
  );
  const steps: unknown[] = [];
  const hear = (kind: number, body: string): void => {
    const frame = Uint8Array.of(0xc1, 3 * 8 + kind, ...Buffer.from(body));
    take(frame);
    steps.push({ in: frame });
  };
  let [send, time] = ["null", pick(0, 2 ** 33)];
  for (let n = 1; n <= 120; n++) {
    if (n % 39 === 1) {
      hear(4, `${MATCH}{"tables":[{"key":"none"}]}`);
      // The last schema is of a version that offers nothing.
      if (n < 100) hear(6, `\0${SCHEMA}`);
      hear(3, "\0\0\x17");
    }
    while (random() < 0.3) hear(0, "\x21\0\0");
    if (random() < 0.9) send = JSON.stringify(pick(...makers)());
    time += pick(0, 1, 33, 63, 64, 900);
    const shown = pick(time, time + 5, undefined);
    const { data, compact } = receiver.input(MATCH, JSON.parse(send), shown);
    const frame = compact?.(n) ?? assert.fail("the channel has no view");
    const predicted = JSON.stringify(data);
    steps.push({ send, shown, predicted: predicted === send ? undefined : predicted, packed: Number(frame[1]) & 4 ? frame : undefined });
  }
  return { name, match: MATCH, steps: toJson<unknown[]>(steps) };
}

test("seeded inputs are packed as their transcripts say", () => {
  const transcripts = [1, 2_000, 3_000_000, 4_000_000_000].map(record);
  writeTranscripts("inputs", "seeded", transcripts);
  assert.deepEqual(readTranscripts("inputs"), [["seeded.json", transcripts]]);
});

test("no packed frame is taken for the mark of datagrams", () => {
  const packer = new Packer(0, 0, SCHEMA);
  for (const n of [1, 2]) assert.equal(readMark(packer.pack({ type: "stop" }, n, n, 50)), undefined);
});

test("a repeated input takes three bytes", () => {
  const [packer, input] = [new Packer(0, 0, SCHEMA), { type: "fly", x: Math.PI, on: true }];
  assert.ok(packer.prepare(input));
  assert.deepEqual(
    [1, 2, 3].map((n) => packer.pack(input, n, n).length),
    [13, 3, 3],
  );
});
