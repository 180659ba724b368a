// Implements the host of a match in tests, in place of a node. It records what the match sends and requests.

import { RECORDING_REQUEST } from "./awaited.ts";
import type { Codec } from "./codec.ts";
import { engine, type Host, LOSSY, type Payload, SCAN, TO } from "./host.ts";
import { MockRecording } from "./mock-recording.ts";
import { MockLedger } from "./mock-trouble.ts";
import type { Replica } from "./replica.ts";
import type { LeaveReason, Player, Seat } from "./rookery.d.ts";
import { UNLOGGED } from "./trouble.ts";

/** A request that a match has made to the outside. `kind` is the name of the method, and the other fields are its arguments. */
export interface Request {
  kind: "tell" | "transfer" | "say" | "claim" | "release" | "read" | "write" | "delete" | "scan" | "readContent";
  /** The request's number, to pass to `MockHost.answer`. */
  request?: number;
  [argument: string]: unknown;
}

// biome-ignore lint/suspicious/noExplicitAny: the fields of a request, which the SDK has checked. docs/reference/backend-requests.md has them.
export type Fields = Record<string, any>;

/** A request that the mock backend can perform. */
export interface Asked {
  kind: "ask" | "read" | "write" | "scan" | "content" | "claim" | "release";
  request?: number;
  fields: Fields;
}

/** A player whom the match has transferred. */
export interface Traveller {
  request: number;
  role: "player" | "spectator";
  data: unknown;
  /** The messages that the match's `answer` method sent to the old seat after the transfer failed. The player gets them on returning. */
  kept: unknown[];
}

export class Recorder implements Host {
  readonly seats = new Map<Seat, Player["role"]>();
  readonly heard = new Map<Seat, unknown[]>();
  /** The published values, keyed by the seat, a space and the key. Seat 0 means everybody. */
  readonly published = new Map<string, unknown>();
  readonly timers = new Map<number, number>();
  readonly leaving: [Seat, LeaveReason][] = [];
  readonly requests: Request[] = [];
  /** The players whom the match has transferred, by their old seats. */
  readonly travellers = new Map<Seat, Traveller>();
  /** The number of the failed request for which the match's `answer` method is currently running. */
  failed: number | undefined;
  readonly asked: Asked[] = [];
  /** The parameters of the match's scans, by request number. */
  readonly scans = new Map<number, { prefix: string; cursor: string | undefined; limit: number }>();
  readonly lines: string[] = [];
  readonly ledger = new MockLedger();
  readonly recording = new MockRecording();
  label: Record<string, string> = {};
  finished: { result: unknown } | undefined;
  isJoinable = true;
  backfill = 0;
  nowMs = 0;
  /** The mock node's copy of the synced state. Undefined if the match has no schema. */
  replica: Replica | undefined;
  /** The match time that the sender of the current input was showing. */
  seenAtMs: number | undefined;
  private lastSeat = 0;
  /** Set while the match's `join` runs: the joining seat, the messages sent to it alone before any kick, and whether it was kicked. */
  private joining: { seat: Seat; own: unknown[]; isKicked: boolean } | undefined;

  constructor(
    private readonly codec: Codec,
    private readonly room: { maxPlayers: number; maxSpectators: number },
    private seed: bigint,
    private readonly beganMs: number,
  ) {}

  isFull(role: Player["role"]): boolean {
    const watches = role === "spectator";
    const alike = [...this.seats.values()].filter((other) => (other === "spectator") === watches);
    return alike.length >= (watches ? this.room.maxSpectators : this.room.maxPlayers);
  }

  /** Allocates the next seat for this role. Returns undefined if the match is full. */
  seat(role: Player["role"]): Seat | undefined {
    if (this.isFull(role)) return undefined;
    this.seats.set(++this.lastSeat, role);
    this.heard.set(this.lastSeat, []);
    return this.lastSeat;
  }

  /** Calls `join`, and returns any refusal. A refused player gets no messages, and one kicked in `join` only those sent to them alone. */
  admit(seat: Seat, join: () => string | undefined): string | undefined {
    const joining = { seat, own: [], isKicked: false };
    this.joining = joining;
    try {
      const refusal = join();
      if (refusal === undefined && !joining.isKicked) return undefined;
      this.heard.set(seat, refusal === undefined ? joining.own : []);
      for (const key of this.published.keys()) if (key.startsWith(`${seat} `)) this.published.delete(key);
      return refusal;
    } finally {
      this.joining = undefined;
    }
  }

  send(to: number, one: Seat, data: Payload): void {
    if (to === TO.one && this.joining?.seat === one && !this.joining.isKicked) this.joining.own.push(this.received(data));
    this.deliver(to, one, data);
  }

  private deliver(to: number, one: Seat, data: Payload): void {
    const traveller = to === TO.one && !this.seats.has(one) && this.travellers.get(one);
    if (traveller && traveller.request === this.failed) traveller.kept.push(this.received(data));
    for (const [seat, role] of this.seats) {
      const hears = [TO.everyone, role === "spectator" ? TO.spectators : TO.players, seat === one ? TO.one : TO.except];
      if (hears.some((audience) => audience === to)) this.heard.get(seat)?.push(this.received(data));
    }
  }

  sendToSome(seats: Uint8Array, data: Payload): void {
    for (const seat of new Set(new Uint32Array(seats.buffer))) this.deliver(TO.one, seat, data);
  }

  publish(seat: Seat | undefined, key: string, data: Payload | undefined): void {
    if (data === undefined) this.published.delete(`${seat ?? 0} ${key}`);
    else this.published.set(`${seat ?? 0} ${key}`, this.received(data));
  }

  kick(seat: Seat): void {
    if (this.joining?.seat === seat) this.joining.isKicked = true;
    this.leaving.push([seat, "kicked"]);
  }

  addBot(): Seat | undefined {
    return this.seat("bot");
  }

  setJoinable(joinable: number): void {
    this.isJoinable = joinable === 1;
  }

  setLabel(...texts: string[]): void {
    this.label = Object.fromEntries(texts.flatMap((name, at) => (at % 2 ? [] : [[name, String(texts[at + 1])]])));
  }

  finish(result: Payload): void {
    this.finished ??= { result: this.received(result) };
  }

  now(): number {
    return this.nowMs;
  }

  unix(): number {
    return this.beganMs + this.nowMs;
  }

  setTimer(id: number, afterMs: number): void {
    this.timers.set(id, this.nowMs + Math.max(afterMs, 1));
  }

  cancelTimer(id: number): void {
    this.timers.delete(id);
  }

  /** Returns 64 random bits, generated with SplitMix64. */
  bits(): bigint {
    this.seed = BigInt.asUintN(64, this.seed + 0x9e3779b97f4a7c15n);
    const once = BigInt.asUintN(64, (this.seed ^ (this.seed >> 30n)) * 0xbf58476d1ce4e5b9n);
    const twice = BigInt.asUintN(64, (once ^ (once >> 27n)) * 0x94d049bb133111ebn);
    return twice ^ (twice >> 31n);
  }

  below(limit: number): number {
    if (limit !== limit >>> 0) throw new TypeError(`below takes a whole number from 0 to 4294967295, not ${limit}`);
    return Math.floor(this.unit() * limit);
  }

  unit(): number {
    return Number(this.bits() >> 11n) / 2 ** 53;
  }

  log(level: number, line: string): void {
    const example = this.ledger.hear(line);
    if (example === undefined || level !== UNLOGGED) this.lines.push(example ?? line);
    if (example === undefined) engine.host.log(level, line);
  }

  tell(request: number, target: string, data: Payload): void {
    const to = target.startsWith(LOSSY) ? { target: target.slice(LOSSY.length), lossy: true } : { target };
    this.requests.push({ kind: "tell", request, ...to, data: this.received(data) });
  }

  transfer(request: number, seat: Seat, target: string, data: Payload): void {
    this.requests.push({ kind: "transfer", request, seat, target, data: this.received(data) });
    const role = this.seats.get(seat);
    if (role && role !== "bot") this.travellers.set(seat, { request, role, data: this.received(data), kept: [] });
    this.leaving.push([seat, "transferred"]);
  }

  say(channel: string, text: string): void {
    this.requests.push({ kind: "say", channel, text });
  }

  claim(request: number, name: string): void {
    this.requests.push({ kind: "claim", request, name });
    this.asked.push({ kind: "claim", request, fields: { name } });
  }

  release(name: string): void {
    this.requests.push({ kind: "release", name });
    this.asked.push({ kind: "release", fields: { name } });
  }

  read(request: number, playerId: string | undefined, collection: string, key: string): void {
    this.requests.push({ kind: "read", request, playerId, collection, key });
    this.asked.push({ kind: "read", request, fields: { owner: playerId, collection, key } });
  }

  write(request: number, playerId: string | undefined, collection: string, key: string, value?: Payload, ifVersion?: string): void {
    const place = { request, playerId, collection, key, ifVersion };
    this.requests.push(value === undefined ? { kind: "delete", ...place } : { kind: "write", ...place, value: this.received(value) });
    this.asked.push({ kind: "write", request, fields: { owner: playerId, collection, key, version: ifVersion, data: value?.slice() } });
  }

  scan(request: number, playerId: string | undefined, collection: string, from: string, limit: number): void {
    const [prefix = "", cursor] = from.split(SCAN.after);
    this.scans.set(request, { prefix, cursor, limit });
    this.requests.push({ kind: "scan", request, playerId, collection, prefix, limit, ...(cursor === undefined ? {} : { cursor }) });
    this.asked.push({ kind: "scan", request, fields: { owner: playerId, collection, prefix, limit, cursor } });
  }

  readContent(request: number, collection: string, key: string): void {
    this.requests.push({ kind: "readContent", request, collection, key });
    this.asked.push({ kind: "content", request, fields: { collection, key } });
  }

  ask(request: number, json: string): void {
    if (request !== RECORDING_REQUEST) {
      this.asked.push({ kind: "ask", request, fields: JSON.parse(json) });
      return;
    }
    const why = this.recording.take(JSON.parse(json));
    if (why) this.ledger.count("request_failed", undefined, `a request about the recording is dropped: ${why}`);
  }

  openBackfill(seats: number): void {
    this.backfill = seats;
  }

  closeBackfill(): void {
    this.backfill = 0;
  }

  put(table: number, rows: Uint8Array): void {
    this.replica?.put(table, rows);
  }

  seenAt(): number {
    return Math.min(Math.max(this.seenAtMs ?? this.nowMs, this.nowMs - (this.replica?.historyMs ?? 0)), this.nowMs);
  }

  past(table: number, key: string | number, atMs: number): number[] {
    return this.replica?.past(table, key, atMs) ?? [];
  }

  /** Decodes a copy of a payload, as its receiver would get it. */
  private received(data: Payload): unknown {
    return this.codec.decode(data.slice());
  }
}
