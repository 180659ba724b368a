// Tests the decoding of state frames into objects, without a session: the server's golden frames, seeded random states of every shape, and
// damaged bytes.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { RookeryError } from "../src/index.js";
import { DamagedFrame } from "../src/state/bits.js";
import { Mirror } from "../src/state/mirror.js";
import { Past } from "../src/state/past.js";
import { Receiver } from "../src/state/receiver.js";
import { blanksOf, Tree } from "../src/state/tree.js";
import type { FieldJson, SchemaJson, TableJson } from "../src/state.js";
import { Clock } from "./cluster.js";
import { Bits, Encoder, type Kind } from "./state_encoder.js";
import { recordState, writeTranscripts } from "./transcript.js";

const MATCH = "0".repeat(26);
const SEEDS = Number(process.env.ROOKERY_SEEDS ?? 20);

/** Decodes frames into the current state, and into its history for interpolation. */
class Viewer {
  readonly tree = new Tree(blanksOf(undefined, () => undefined));
  readonly past = new Past(
    blanksOf(undefined, () => undefined),
    [],
  );
  /** Additional histories, which are only fed the changes. */
  readonly pasts: Past[] = [];
  readonly #mirror = new Mirror();
  readonly #receiver = new Receiver(
    () => new Error() as RookeryError,
    () => {},
  );
  readonly take = this.#receiver.connection(
    () => {},
    () => {},
  );
  time = 0;
  n = 0;

  constructor() {
    this.#receiver.watchers.add((match) => {
      const { copy } = this.#receiver.channelOf(match) ?? assert.fail();
      const changes = this.#mirror.read(copy, "same");
      for (const change of changes) this.tree.apply(change);
      for (const past of [this.past, ...this.pasts]) past.add(copy.time, changes, 50);
      this.past.show(copy.time - 25, 50);
      [this.time, this.n] = [copy.time, copy.n];
    });
  }
}

test("the server's golden frames give the states that it expects", () => {
  const lines = readFileSync("../../protocol/state/tests/golden/frames.jsonl", "utf8").trim().split("\n");
  // The file has objects for maps and arrays for bytes, and null or nothing for what is absent.
  const plain = (_: string, value: unknown) =>
    value instanceof Map ? Object.fromEntries(value) : value instanceof Uint8Array ? [...value] : (value ?? undefined);
  const asJson = (state: unknown) => JSON.parse(JSON.stringify(state, plain));
  const viewer = new Viewer();
  assert.ok(lines.length > 20);
  for (const [index, line] of lines.entries()) {
    const { frames, at, n, state } = JSON.parse(line);
    for (const frame of frames) viewer.take(Uint8Array.from(Buffer.from(frame, "hex")));
    assert.deepEqual([viewer.time, viewer.n, asJson(viewer.tree.root)], [at, n, asJson(state)], `line ${index + 1}`);
  }
  const frames = lines.flatMap((line) => JSON.parse(line).frames.map((frame: string) => Uint8Array.from(Buffer.from(frame, "hex"))));
  writeTranscripts("state", "server", [recordState("the server's golden frames", "01ARZ3NDEKTSV4RRFFQ69G5FAV", frames)]);
});

test("the past is what `asSeen` has given a match that reuses keys and syncs between ticks", () => {
  const [viewer, past] = [
    new Viewer(),
    new Past(
      blanksOf(undefined, () => undefined),
      [],
    ),
  ];
  viewer.pasts.push(past);
  let places = 0;
  for (const line of readFileSync("../../protocol/state/tests/golden/drawn.jsonl", "utf8").trim().split("\n")) {
    const { frame, shown, seen = {} } = JSON.parse(line);
    if (frame) viewer.take(Uint8Array.from(Buffer.from(frame, "hex")));
    else past.show(shown, 50);
    for (const [key, [x, y]] of Object.entries<[number, number]>(seen)) {
      const ball = (past.tree.root.balls as Map<number, { x: number; y: number }>).get(Number(key)) ?? assert.fail(line);
      assert.ok(Math.hypot(ball.x - x, ball.y - y) < 1e-9, `${ball.x}, ${ball.y} was drawn: ${line}`);
      places += 1;
    }
  }
  assert.ok(places > 100, `${places}`);
});

type Maker = (before?: unknown) => unknown;

/**
 * Generates a random schema, and a function that generates a state for it that resembles the previous one. The field names come from a
 * small set.
 */
function invent({ chance }: Clock): { schema: SchemaJson; next: Maker } {
  const below = (count: number) => Math.floor(chance() * count);
  const pick = <T>(items: readonly T[]) => items[below(items.length)] as T;
  const word = () => (chance() * 2 ** pick([2, 5, 9, 13, 18, 32])) << pick([0, 0, 31]);
  const scalars: [Omit<FieldJson, "path">, () => unknown][] = [
    [{ type: "bool" }, () => chance() < 0.5],
    [{ type: "int" }, word],
    [{ type: "fixed", scale: 100 }, () => word() / 100],
    [{ type: "angle", bits: 5 }, () => below(32) * ((2 * Math.PI) / 32)],
    [{ type: "float" }, () => Math.fround(chance() - 0.5)],
    [{ type: "double" }, () => chance() - 0.5],
    [{ type: "enum", values: ["p", "q"] }, () => pick(["p", "q"])],
    [{ type: "text" }, () => pick(["", "é", "😀 text"])],
    [{ type: "bytes" }, () => Uint8Array.from({ length: below(3) }, () => below(256))],
  ];
  const tables: TableJson[] = [{ key: "none", fields: [] }];
  const struct = (table: number, path: string[], depth: number): Maker => {
    const names = ["a", "b", "c", "d"].filter((name) => name === "a" || chance() < 0.7);
    const makers = names.map((name) => [name, part(table, [...path, name], depth + 1)] as const);
    return (before) => Object.fromEntries(makers.map(([name, make]) => [name, make((before as Record<string, unknown>)?.[name])]));
  };
  const part = (table: number, path: string[], depth: number): Maker => {
    if (depth > 3 || chance() < 0.4) {
      const [field, make] = pick(scalars);
      const optional = path.length > 0 && chance() < 0.2;
      const smooth = !optional && /int|fixed|angle|float/.test(field.type) && chance() < 0.6;
      tables[table]?.fields?.push({ ...field, path, optional, smooth });
      return (before) => (before !== undefined && chance() < 0.5 ? before : optional && chance() < 0.5 ? undefined : make());
    }
    if (chance() < 0.4 || tables.length > 20) return struct(table, path, depth);
    const key = pick(["int", "seat", "text", "index", ...(path.length ? ["none" as const] : [])] as const);
    const row = part(tables.push({ parent: table, path, key, fields: [] }) - 1, [], depth + 1);
    if (key === "none") return (before) => (chance() < 0.2 ? undefined : row(before));
    if (key === "index") return (before) => Array.from({ length: below(4) }, (_, index) => row((before as unknown[])?.[index]));
    const keys: unknown[] = key === "text" ? ["", "k", "__proto__"] : [-7, 0, 2 ** 31 - 1];
    return (before) => new Map(keys.filter(() => chance() < 0.8).map((key) => [key, row((before as Map<unknown, unknown>)?.get(key))]));
  };
  return { schema: { tables }, next: struct(0, [], 0) };
}

/** Returns the frames of a match whose schema changes twice, each with the state that it shows. */
function play(clock: Clock): { frame: Uint8Array; state?: unknown }[] {
  const frames = [];
  let time = 2 ** 33;
  for (let version = 0; version < 3; version++) {
    const { schema, next } = invent(clock);
    const encoder = new Encoder(schema, version * 100);
    frames.push({ frame: encoder.schemaFrame(MATCH) });
    let state: unknown;
    for (let step = 0; step < 12; step++) {
      const kind = step ? clock.pick<Kind>(["step", "step", "step", "step", "rest", "catch-up", "view"]) : "view";
      state = next(state);
      time += 50;
      frames.push({ frame: encoder.frame(kind as Kind, state, time, step, clock.chance() < 0.2 ? ["/0"] : []), state });
    }
  }
  return frames;
}

test("after every frame the objects equal the state, for schemas of every shape and changes between them", () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const viewer = new Viewer();
    for (const [index, { frame, state }] of play(new Clock(seed)).entries()) {
      viewer.take(frame);
      if (!state) continue;
      assert.deepEqual(viewer.tree.root, state, `seed ${seed}, frame ${index}`);
      if (index % 3) continue;
      viewer.past.show(viewer.time, 50);
      assert.deepEqual(viewer.past.tree.root, state, `the past of seed ${seed}, frame ${index}`);
    }
  }
  const framesOf = (seed: number) => play(new Clock(seed)).map(({ frame }) => frame);
  const transcripts = [1, 2, 3].map((seed) => recordState(`invented schemas, seed ${seed}`, MATCH, framesOf(seed)));
  writeTranscripts("state", "shapes", transcripts);
});

test("damaged bytes are refused or decoded, and the next view repairs the objects", () => {
  const outcomes = { refused: 0, decoded: 0 };
  for (let seed = 1; seed <= SEEDS; seed++) {
    const clock = new Clock(seed);
    const below = (count: number) => Math.floor(clock.chance() * count);
    const frames = play(clock).slice(0, 13);
    for (let round = 0; round < 10; round++) {
      const viewer = new Viewer();
      const damaged = 1 + below(frames.length - 1);
      try {
        for (const [index, { frame }] of frames.entries()) {
          const bytes = index === damaged && clock.chance() < 0.1 ? frame.slice(0, 1 + below(frame.length)) : frame.slice();
          const at = 1 + below(bytes.length - 1);
          // The kind stays, since a schema has its own test.
          if (index === damaged && at > 1) bytes.fill((bytes[at] as number) ^ (1 << below(8)), at, at + 1 + below(2) * below(9));
          viewer.take(bytes);
        }
        outcomes.decoded += 1;
      } catch (error) {
        assert.ok(error instanceof DamagedFrame, `seed ${seed}: ${(error as Error).stack}`);
        outcomes.refused += 1;
      }
      for (const { frame } of frames.slice(0, 2)) viewer.take(frame);
      assert.deepEqual(viewer.tree.root, frames[1]?.state, `seed ${seed}, round ${round}`);
    }
  }
  assert.ok(outcomes.refused > SEEDS && outcomes.decoded > SEEDS, JSON.stringify(outcomes));
});

test("counts that no frame can hold are refused at once", () => {
  const check = (table: TableJson, rows: (bits: Bits) => Bits, why: RegExp) => {
    const viewer = new Viewer();
    viewer.take(new Encoder({ tables: [{ key: "none" }, { parent: 0, path: ["a"], ...table }] }).schemaFrame(MATCH));
    const root = new Bits().bits(0xc1, 8).varint(3).varint(0).varint(0).bits(1, 1).count(0).count(0).count(1);
    assert.throws(() => viewer.take(rows(root.bits(1, 1).count(0).count(0)).bytes), why);
  };
  check({ key: "none" }, (bits) => bits.count(2 ** 30), /too many rows/);
  check({ key: "index" }, (bits) => bits.count(1).cell(2 ** 30), /list is too long/);
  check({ key: "text" }, (bits) => bits.count(1).count(2 ** 30), /longer than the frame/);
  check({ key: "int" }, (bits) => bits.bits(0, 32).bits(1, 1), /count is too large/);
});

test("what is not a schema is refused", () => {
  const root = { key: "none" };
  const withField = (field: object) => [{ ...root, fields: [{ path: ["a"], ...field }] }];
  const schemas = [
    undefined,
    [],
    [{ key: "int" }],
    [root, { parent: 1, path: ["a"], key: "int" }],
    [root, { parent: 0, path: [], key: "int" }],
    withField({ type: "vector" }),
    withField({ type: "fixed" }),
    withField({ type: "angle", bits: 40 }),
    withField({ type: "text", smooth: true }),
  ];
  for (const tables of schemas) {
    assert.throws(() => new Viewer().take(new Encoder({ tables } as SchemaJson).schemaFrame(MATCH)), /schema .* invalid/);
  }
});
