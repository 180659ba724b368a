// What the SDK is built on: the imports of match.wit, state.wit and backend.wit, and a few functions of the engine. Enums are their numbers.

import type { Natives } from "./natives.ts";

/** JSON text, or bytes. */
export type Payload = string | Uint8Array;
export type Pairs = [string, string][];

export const ROLES = ["player", "spectator", "bot"] as const;
export const LEAVE_REASONS = ["left", "timed-out", "kicked", "transferred", "ended"] as const;
export const LEVELS = { debug: 0, info: 1, warn: 2, error: 3 } as const;
export const TO = { everyone: 0, players: 1, spectators: 2, one: 3, except: 5 } as const;
/** The cursor of a scan, as match.wit has it: what precedes it in a prefix, the key of the entry that brings it, and the most values. */
export const SCAN = { after: "\0>", more: "\0", max: 1_000 } as const;
/** What precedes the target of lossy mail, as match.wit has it. */
export const LOSSY = "\0~";
/** What precedes the reason in the error of a refused transfer, as match.wit has it. */
export const REFUSED_FOR = "refused\0";

/** The node (engine/imports.c), or its mock. */
export interface Host {
  send(to: number, seat: number, data: Payload): void;
  /** Four bytes a seat. */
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
  /** Traps in a script that was built without a backend. */
  ask(request: number, json: string): void;
  /** Only the mock has it: the engine's walk calls the node itself. */
  put?: (table: number, rows: Uint8Array) => void;
  seenAt(): number;
  past(table: number, key: string | number, atMs: number): number[];
}

/** See engine/webassembly.c. Numbers are addresses in the engine's memory, sizes in bytes, and the numbers of instances. */
interface Wasm {
  ask(question: string, bytes?: Uint8Array): string;
  file(name: string, isText: boolean): string | Uint8Array | undefined;
  moveWindow(base: number, size: number, capacity: number): number;
  buffer(base: number, size: number): ArrayBuffer;
  detach(buffer: ArrayBuffer | undefined): void;
  addInstance(hasMemory: boolean, unwinds: boolean, ...functionsAndSignatures: unknown[]): [instance: number, element: number] | undefined;
  function(instance: number, entry: number, signature: string): (...values: unknown[]) => unknown;
  place(instance: number, base: number, size: number): void;
  /** The last act of an import with one `i32` and one result: until JavaScript runs again, the same argument gets the same answer. */
  repeatAnswer(): void;
  /** How often instances with a memory have been called. */
  calls(): number;
  /** Throws the exception of a callback that a package has swallowed, if there is one (engine/callbacks.h). */
  throwSwallowed(): void;
  /** Fails the match's call with this error, which no `catch` sees. */
  trap(error: unknown): never;
}

/** See engine/exports.c. */
interface Engine extends Natives {
  host: Host;
  wasm: Wasm;
  /** Runs the jobs of promises, and throws what was rejected without a handler. */
  settle(): void;
  encode(text: string): Uint8Array;
  decode(bytes: Uint8Array): string;
  /** What `Date` says in tests. */
  setClock(unixMs: number): void;
  isProxy(value: unknown): boolean;
  /** See engine/state.c. */
  walk(plan: Uint32Array, state: unknown, put: Host["put"]): unknown[] | undefined;
  atom(text: string): number;
  isNew(map: unknown, key: unknown): boolean;
  /** See engine/seen.c. */
  seeing<F>(synced: object, plans: Record<string, Uint32Array>, asSeen: F): F;
  /** See engine/tree.c. */
  packTree(root: object, numbers: Map<object, number>, topLevel: ReadonlyMap<unknown, number>, rest: unknown[]): Uint8Array;
  unpackTree(bytes: Uint8Array, objects: object[], holes: [holder: object, key: unknown][]): unknown;
  /** Set by the SDK: the log line for what a call has thrown. */
  explain(thrown: unknown): string;
  /** Set by wasm.ts: the same for what an import of WebAssembly has thrown, and the frames at a trap in the build. */
  explainThrough(thrown: unknown): string;
  explainTrap(): string;
  /** Set by the SDK: `JSON.parse` has met an integer of at least 2^53. */
  largeInteger(digits: string, reviver?: { length: number }): void;
}

export const engine: Engine = Reflect.get(globalThis, "rookeryEngine");
Reflect.deleteProperty(globalThis, "rookeryEngine");
