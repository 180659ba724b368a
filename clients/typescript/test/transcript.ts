// Records, writes and reads the transcripts in clients/transcripts, which every client replays. docs/reference/clients.md has the format.

import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { after, beforeEach } from "node:test";
import type { RookeryError } from "../src/index.js";
import { Places } from "../src/places.js";
import { type Effect, type Input, Session } from "../src/session.js";
import { Listeners } from "../src/state/listeners.js";
import { Mirror } from "../src/state/mirror.js";
import { Receiver } from "../src/state/receiver.js";
import { blanksOf, Tree } from "../src/state/tree.js";

const FOLDER = "../transcripts";
const FIRST_URL = "http://one.test";
// A transcript ends before a longer input, to keep the files small.
const INPUT_MAX = 4000;

type Folder = "session" | "state" | "drawing" | "inputs";

export interface SessionStep {
  at: number;
  in: unknown;
  out?: unknown[];
  wake: number | null;
  probes?: string[];
  offset?: number;
}

export interface SessionTranscript {
  name: string;
  url: string;
  nodes: string[];
  seed: number;
  steps: SessionStep[];
}

export interface StateStep {
  in: unknown;
  out?: unknown[];
  at?: number;
  n?: number;
  state?: unknown;
  /** The rate at which the client should make inputs after this frame, as a factor. Omitted while it is 1. */
  pace?: number;
  events?: unknown[][];
  damaged?: true;
}

export interface StateTranscript {
  name: string;
  match: string;
  listens?: string | undefined;
  steps: StateStep[];
}

export interface DrawingStep {
  at: number;
  in?: unknown;
  n?: number;
  moved?: string;
  seat?: number;
  input?: unknown;
  events?: string[];
  shown?: Record<string, number>;
  wrong?: number;
}

export interface DrawingTranscript {
  name: string;
  match: string;
  slack: number;
  steps: DrawingStep[];
}

/** Converts a value to the JSON form used in transcripts. */
export function toJson<T>(value: unknown): T {
  function plain(this: Record<string, unknown>, key: string, field: unknown): unknown {
    const given = this[key];
    if (given instanceof Uint8Array) return { $bytes: Buffer.from(given).toString("hex") };
    return given instanceof Map ? Object.fromEntries([...given].map(([key, row]) => [key, row ?? null])) : field;
  }
  return JSON.parse(JSON.stringify(value, plain));
}

/** Converts an input from its JSON form in a transcript to the form that the client takes. */
export function fromJson<T>(value: unknown): T {
  return JSON.parse(JSON.stringify(value), (_, field) =>
    field?.$bytes === undefined ? field : Uint8Array.from(Buffer.from(field.$bytes, "hex")),
  );
}

export function readTranscripts<T>(kind: Folder): [file: string, transcripts: T[]][] {
  return readdirSync(`${FOLDER}/${kind}`).map((file) => [file, JSON.parse(readFileSync(`${FOLDER}/${kind}/${file}`, "utf8"))]);
}

/** Writes a file of transcripts, a step a line, if `ROOKERY_WRITE_GOLDEN` is set. */
export function writeTranscripts(kind: Folder, file: string, transcripts: { steps: unknown[] }[]): void {
  if (!process.env.ROOKERY_WRITE_GOLDEN) return;
  const texts = transcripts.map(
    ({ steps, ...head }) => `${JSON.stringify(head).slice(0, -1)},"steps":[\n${steps.map((step) => JSON.stringify(step)).join(",\n")}\n]}`,
  );
  mkdirSync(`${FOLDER}/${kind}`, { recursive: true });
  writeFileSync(`${FOLDER}/${kind}/${file}.json`, `[\n${texts.join(",\n")}\n]\n`);
}

// The session.

export function newSession(url: string, nodes: string[], seed: number): Session {
  const places = new Places(url);
  places.learn(nodes);
  return new Session(places, seed);
}

/** Returns what a transcript records about the step that the session has just made. */
export function outcomeOf(session: Session, input: Input, effects: Effect[]): Omit<SessionStep, "at" | "in"> {
  const out = effects.length ? effects.map(withoutTexts) : undefined;
  const offset = input.type === "heard" && "now" in input.message ? session.clock.offset : undefined;
  return toJson({ out, wake: Math.floor(session.nextWake()), probes: session.probes.length ? session.probes : undefined, offset });
}

/** Removes the human-readable error messages from an effect, since they differ between clients. */
function withoutTexts(effect: Effect): unknown {
  const bare = ({ code, details, retry }: { code?: unknown; details?: unknown; retry?: unknown }) => ({ code, details, retry });
  if (effect.do === "refuse") return { ...effect, refusal: bare(effect.refusal) };
  if (effect.do === "link" && effect.why) return { ...effect, why: bare(effect.why) };
  if (effect.do === "push" && effect.message.code) return { ...effect, message: { ...effect.message, message: undefined } };
  if (effect.do === "match" && effect.event.is === "over" && effect.event.why === "refused") {
    return { ...effect, event: { ...effect.event, result: bare(effect.event.result as object) } };
  }
  return effect;
}

/**
 * Whether these effects report more than one published value. Values that were removed while the client was away may be reported in any
 * order, so such a step is not recorded in a transcript.
 */
function hasFreeOrder(effects: Effect[]): boolean {
  return effects.filter((effect) => effect.do === "match" && effect.event.is === "value").length > 1;
}

let recording: { test: string; sessions: number; sessionsMax: number; stepsMax: number; transcripts: SessionTranscript[] } | undefined;

/**
 * Records the tests of the calling file as a file of transcripts: up to `sessionsMax` sessions of each test, and up to `stepsMax` steps of
 * each session.
 */
export function exportSessions(file: string, limits: { sessionsMax: number; stepsMax: number }): void {
  if (!process.env.ROOKERY_WRITE_GOLDEN) return;
  const transcripts: SessionTranscript[] = [];
  beforeEach(({ name }) => {
    recording = { test: name, sessions: 0, transcripts, ...limits };
  });
  after(() => writeTranscripts("session", file, transcripts));
}

/** Wraps a test's session, and records its steps as a transcript if the test's file calls `exportSessions`. */
export class Recorder {
  readonly session: Session;
  readonly #steps: SessionStep[] = [];
  #room = 0;

  constructor(nodes: string[], seed: number) {
    this.session = newSession(FIRST_URL, nodes, seed);
    if (!recording || ++recording.sessions > recording.sessionsMax) return;
    const name = recording.sessions > 1 ? `${recording.test} (${recording.sessions})` : recording.test;
    recording.transcripts.push({ name, url: FIRST_URL, nodes, seed, steps: this.#steps });
    this.#room = recording.stepsMax;
  }

  step(now: number, input: Input): Effect[] {
    if (!this.#room) return this.session.step(now, input);
    assert.ok(Number.isInteger(now), "the times of a transcript are whole milliseconds");
    // The session changes some of its inputs.
    const given = toJson(input);
    const effects = this.session.step(now, input);
    if (JSON.stringify(given).length > INPUT_MAX || hasFreeOrder(effects)) this.#room = 0;
    else {
      this.#steps.push({ at: now, in: given, ...outcomeOf(this.session, input, effects) });
      this.#room -= 1;
    }
    return effects;
  }
}

// Synced state.

/** Decodes the state frames of one match on one connection, and records what each does as a step of a transcript. */
export class StateFollower {
  readonly #tree = new Tree(blanksOf(undefined, () => undefined));
  readonly #take: (frame: Uint8Array) => void;
  readonly #pace: () => number;
  #outcome: Omit<StateStep, "in"> = {};

  constructor(match: string, listens?: string) {
    const [mirror, listeners] = [new Mirror(), new Listeners(this.#tree)];
    const note = (...event: unknown[]) => {
      this.#outcome.events = [...(this.#outcome.events ?? []), toJson(event)];
    };
    if (listens) {
      listeners.add(listens, {
        add: (row, key, parents) => note("add", [...parents, key], row),
        change: (row, key, before, parents) => note("change", [...parents, key], row, before),
        remove: (row, key, parents) => note("remove", [...parents, key], row),
      });
    }
    const receiver = new Receiver(
      () => new Error() as RookeryError,
      () => {},
    );
    const write = (frame: Uint8Array) => {
      this.#outcome.out = [...(this.#outcome.out ?? []), frame];
    };
    this.#take = receiver.connection(write, () => {});
    this.#pace = () => receiver.paceOf(match);
    receiver.watchers.add(() => {
      const { copy } = receiver.channelOf(match) ?? assert.fail("a frame of another match");
      listeners.apply(mirror.read(copy, "same"))();
      Object.assign(this.#outcome, { at: copy.time, n: copy.n, state: this.#tree.root });
    });
  }

  /** Decodes a frame, and returns the transcript step that describes its outcome. */
  hear(frame: Uint8Array): StateStep {
    this.#outcome = {};
    try {
      this.#take(frame);
      if (this.#pace() !== 1) this.#outcome.pace = this.#pace();
    } catch {
      this.#outcome = { damaged: true };
    }
    return toJson({ in: frame, ...this.#outcome });
  }
}

export function recordState(name: string, match: string, frames: Uint8Array[], listens?: string): StateTranscript {
  const follower = new StateFollower(match, listens);
  return { name, match, listens, steps: frames.map((frame) => follower.hear(frame)) };
}
