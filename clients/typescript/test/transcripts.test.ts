// Replays clients/transcripts. A failure means that a rule has changed. If that is intended, regenerate the transcripts with
// `ROOKERY_WRITE_GOLDEN=1 npm test`, and change the other clients until they pass them.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Input } from "../src/session.js";
import {
  fromJson,
  newSession,
  outcomeOf,
  readTranscripts,
  type SessionTranscript,
  StateFollower,
  type StateTranscript,
} from "./transcript.js";

// Other test files are writing the transcripts then.
const skip = Boolean(process.env.ROOKERY_WRITE_GOLDEN);

function assertStep(actual: unknown, expected: unknown, where: string): void {
  assert.deepEqual(actual, expected, `${where}\n     got: ${JSON.stringify(actual)}\nexpected: ${JSON.stringify(expected)}`);
}

test("the session does what its transcripts say", { skip }, () => {
  let count = 0;
  for (const [file, transcripts] of readTranscripts<SessionTranscript>("session")) {
    for (const { name, url, nodes, seed, steps } of transcripts) {
      const session = newSession(url, nodes, seed);
      for (const [index, { at, in: input, ...expected }] of steps.entries()) {
        const given = fromJson<Input>(input);
        assertStep(outcomeOf(session, given, session.step(at, given)), expected, `${file}, "${name}", step ${index + 1}`);
        count += 1;
      }
    }
  }
  assert.ok(count > 1000, `${count} steps`);
});

test("frames of synced state give what their transcripts say", { skip }, () => {
  let count = 0;
  for (const [file, transcripts] of readTranscripts<StateTranscript>("state")) {
    for (const { name, match, listens, steps } of transcripts) {
      const follower = new StateFollower(match, listens);
      for (const [index, step] of steps.entries()) {
        assertStep(follower.hear(fromJson(step.in)), step, `${file}, "${name}", step ${index + 1}`);
        count += 1;
      }
    }
  }
  assert.ok(count > 100, `${count} steps`);
});
