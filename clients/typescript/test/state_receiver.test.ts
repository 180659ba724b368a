// Tests which frames of synced state are confirmed, skipped and refused. These cases are also transcripts for the other clients.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import type { SchemaJson } from "../src/state.js";
import { Bits, Encoder } from "./state_encoder.js";
import { recordState, type StateStep, type StateTranscript, writeTranscripts } from "./transcript.js";

const MATCH = "01m3250v00000000000000000a";
const SCHEMA: SchemaJson = { tables: [{ key: "none", fields: [{ path: ["round"], type: "int" }] }] };

const transcripts: StateTranscript[] = [];
after(() => writeTranscripts("state", "receiver", transcripts));

function play(name: string, frames: Uint8Array[]): StateStep[] {
  const transcript = recordState(name, MATCH, frames);
  transcripts.push(transcript);
  return transcript.steps;
}

function begin(channel = 1): [Encoder, Uint8Array[]] {
  const encoder = new Encoder(SCHEMA, channel);
  return [encoder, [encoder.schemaFrame(MATCH), encoder.frame("view", { round: 0 }, 50)]];
}

const confirmations = (steps: StateStep[]) => steps.flatMap(({ out = [] }) => out.map((frame) => (frame as { $bytes: string }).$bytes));

test("the first view is confirmed, and then every 16th frame", ({ name }) => {
  const [encoder, frames] = begin();
  for (let round = 1; round <= 34; round++) frames.push(encoder.frame("step", { round }, 50 + 50 * round, round >> 1));
  assert.deepEqual(confirmations(play(name, frames)), ["c10801", "c10811", "c10821"]);
});

test("a new schema begins the count anew, and ends the match's old channel", ({ name }) => {
  const [[old, frames], [, again]] = [begin(1), begin(20)];
  const steps = play(name, [...frames, ...again, old.frame("step", { round: 1 }, 100)]);
  assert.deepEqual(confirmations(steps), ["c10801", "c1a00101"]);
  assert.deepEqual(Object.keys(steps.at(-1) ?? {}), ["in"]);
});

test("a frame of an unknown kind or channel is passed over", ({ name }) => {
  const [encoder, frames] = begin();
  const unknown = [8 + 6, 8 + 7, 16].map((head) => new Bits().bits(0xc1, 8).varint(head).varint(1).bytes);
  const steps = play(name, [...frames, ...unknown, encoder.frame("step", { round: 1 }, 100)]);
  assert.deepEqual(
    steps.slice(2).map(({ state, damaged }) => state ?? damaged),
    [undefined, undefined, undefined, { round: 1 }],
  );
});

test("a pace is bounded, is not counted, and holds for a second of the match or until a new schema", ({ name }) => {
  const [encoder, frames] = begin();
  const pace = (thousandths: number, channel = 1) =>
    new Bits()
      .bits(0xc1, 8)
      .varint(channel * 8 + 5)
      .varint(thousandths).bytes;
  frames.push(pace(500, 2), pace(980), encoder.frame("step", { round: 1 }, 1050), encoder.frame("step", { round: 2 }, 1051));
  frames.push(...Array.from({ length: 16 }, () => pace(0)), pace(1e6), encoder.schemaFrame(MATCH));
  const steps = play(name, frames);
  assert.deepEqual(
    steps.slice(2).map(({ pace }) => pace ?? 1),
    [1, 0.98, 0.98, 1, ...Array(16).fill(0.25), 2, 1],
  );
  assert.deepEqual(confirmations(steps), ["c10801"]);
});

const DAMAGED: Record<string, (encoder: Encoder, begun: Uint8Array[]) => Uint8Array[]> = {
  "has no head": (_, begun) => [...begun, Uint8Array.of(0xc1)],
  "is cut short": (encoder, begun) => [...begun, encoder.frame("step", { round: 2 ** 30 }, 100).slice(0, -2)],
  "goes on after its last table": (encoder, begun) => [...begun, Uint8Array.of(...encoder.frame("step", { round: 1 }, 100), 0)],
  "lacks its pace": (_, begun) => [...begun, Uint8Array.of(0xc1, 8 + 5)],
  "comes before the view": (encoder) => [encoder.schemaFrame(MATCH), encoder.frame("step", { round: 0 }, 100)],
  "removes a row that is not there": (_, begun) => [
    ...begun,
    new Bits().bits(0xc1, 8).varint(8).varint(50).varint(0).bits(1, 1).count(1).count(3).count(0).count(0).bytes,
  ],
  "has a schema without a root": () => [new Encoder({ tables: [{ key: "int" }] }).schemaFrame(MATCH)],
};

for (const [what, make] of Object.entries(DAMAGED)) {
  test(`a frame that ${what} is refused`, ({ name }) => {
    const steps = play(name, make(...begin()));
    assert.equal(
      steps.findIndex(({ damaged }) => damaged),
      steps.length - 1,
    );
  });
}
