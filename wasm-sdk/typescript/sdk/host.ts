// Declares the low-level interface that the SDK is built on: the imports of match.wit, state.wit and backend.wit, and a few functions of
// the engine. Enums are passed as numbers.

import type { Natives } from "./natives.ts";

/** JSON text, or bytes. */
export type Payload = string | Uint8Array;
export type Pairs = [string, string][];

export const ROLES = ["player", "spectator", "bot"] as const;
export const LEAVE_REASONS = ["left", "timed-out", "kicked", "transferred", "ended"] as const;
export const LEVELS = { debug: 0, info: 1, warn: 2, error: 3 } as const;
export const TO = { everyone: 0, players: 1, spectators: 2, one: 3, except: 5 } as const;
/**
 * The protocol for paging a scan, as match.wit defines it. `after` separates the prefix from the cursor, `more` is the key of the entry
 * that carries the next cursor, and `max` is the most values in a page.
 */
export const SCAN = { after: "\0>", more: "\0", max: 1_000 } as const;
/** The prefix of a target that marks mail as lossy, as match.wit defines it. */
export const LOSSY = "\0~";
/** The prefix before the reason in the error of a refused transfer, as match.wit defines it. */
export const REFUSED_FOR = "refused\0";

/** The functions that a match calls on its host: the node (engine/imports.c), or a mock in tests. */
export interface Host {
  send(to: number, seat: number, data: Payload): void;
  /** Sends a message to a list of seats, which is encoded with four bytes for each seat. */
  sendToSome(seats: Uint8Array, data: Payload): void;
  publish(seat: number | undefined, key: string, data: Payload | undefined): void;
  kick(seat: number, reason: string): void;
  addBot(name: string): number | undefined;
  setJoinable(joinable: number): void;
  setLabel(...namesAndValues: string[]): void;
  finish(result: Payload): void;
  now(): number;
  unix(): number;
  setTimer(id: number, afterMs: number): void;
  cancelTimer(id: number): void;
  bits(): bigint;
  below(limit: number): number;
  unit(): number;
  log(level: number, line: string): void;
  tell(request: number, target: string, data: Payload): void;
  transfer(request: number, seat: number, target: string, data: Payload): void;
  say(channel: string, text: string): void;
  claim(request: number, name: string): void;
  release(name: string): void;
  read(request: number, owner: string | undefined, collection: string, key: string): void;
  write(request: number, owner: string | undefined, collection: string, key: string, value?: Payload, version?: string): void;
  scan(request: number, owner: string | undefined, collection: string, prefix: string, limit: number): void;
  readContent(request: number, collection: string, key: string): void;
  openBackfill(seats: number): void;
  closeBackfill(): void;
  /** Sends a request to the backend, as JSON. Traps in a script that was built without a backend. */
  ask(request: number, json: string): void;
  /** Receives the encoded rows of one synced-state table. Only the mock host has it: the engine's `walk` calls a real node directly. */
  put?: (table: number, rows: Uint8Array) => void;
  seenAt(): number;
  past(table: number, key: string | number, atMs: number): number[];
}

/**
 * The engine's functions for running packages' WebAssembly (engine/webassembly.c). Their numbers are addresses in the engine's memory,
 * sizes in bytes, and instance numbers.
 */
interface Wasm {
  ask(question: string, bytes?: Uint8Array): string;
  file(name: string, isText: boolean): string | Uint8Array | undefined;
  moveWindow(base: number, size: number, capacity: number): number;
  buffer(base: number, size: number): ArrayBuffer;
  detach(buffer: ArrayBuffer | undefined): void;
  addInstance(hasMemory: boolean, unwinds: boolean, ...functionsAndSignatures: unknown[]): [instance: number, element: number] | undefined;
  function(instance: number, entry: number, signature: string): (...values: unknown[]) => unknown;
  place(instance: number, base: number, size: number): void;
  /**
   * Lets the engine cache an import's result: until JavaScript runs again, the same argument gets the same result. It must be the last
   * action of an import with one `i32` parameter and one result.
   */
  repeatAnswer(): void;
  /** Returns how many calls have been made to WebAssembly instances that have a memory. */
  calls(): number;
  /** Throws the exception of a callback that a package has swallowed, if there is one (engine/callbacks.h). */
  throwSwallowed(): void;
  /** Fails the match's call with this error, which no `catch` sees. */
  trap(error: unknown): never;
}

/** The native functions that the JavaScript engine gives to the SDK, and the hooks that the SDK sets for it. See engine/exports.c. */
interface Engine extends Natives {
  host: Host;
  wasm: Wasm;
  /** Runs the pending promise jobs, and throws the reason of an unhandled rejection. */
  settle(): void;
  encode(text: string): Uint8Array;
  decode(bytes: Uint8Array): string;
  /** `JSON.stringify`, but undefined if that fails, or if the value may not be JSON as it is. `json.ts` then takes a closer look. */
  stringify(value: unknown): string | undefined;
  /** Sets the time that `Date` reports in tests. */
  setClock(unixMs: number): void;
  isProxy(value: unknown): boolean;
  /** Walks the synced state according to `plan`, and encodes its objects as table rows. See engine/state.c. */
  walk(plan: Uint32Array, state: unknown, put: Host["put"], isStrict: boolean): unknown[] | undefined;
  atom(text: string): number;
  isNew(map: unknown, key: unknown): boolean;
  /** Returns a native fast path for `ctx.asSeen`, which leaves the other cases to the given `asSeen`. See engine/seen.c. */
  seeing<F>(synced: object, plans: Record<string, Uint32Array>, asSeen: F): F;
  /** Serializes plain objects, arrays and Maps to bytes, and leaves all other values in `rest`. See engine/tree.c. */
  packTree(root: object, numbers: Map<object, number>, topLevel: ReadonlyMap<unknown, number>, rest: unknown[]): Uint8Array;
  unpackTree(bytes: Uint8Array, objects: object[], holes: [holder: object, key: unknown][]): unknown;
  /** A hook that the SDK sets. It formats what a call has thrown as a log line. */
  explain(thrown: unknown): string;
  /**
   * A hook that wasm.ts sets. It formats what an import of a package's WebAssembly has thrown as a log line. `explainTrap` returns the
   * stack frames of a trap during the build.
   */
  explainThrough(thrown: unknown): string;
  explainTrap(): string;
  /** A hook that the SDK sets. The engine calls it when `JSON.parse` reads an integer of at least 2^53. */
  largeInteger(digits: string, reviver?: { length: number }): void;
}

export const engine: Engine = Reflect.get(globalThis, "rookeryEngine");
Reflect.deleteProperty(globalThis, "rookeryEngine");
