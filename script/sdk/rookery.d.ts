// Match logic for Rookery. A script's default export is a class that implements `Match` and has a `static manifest: Manifest`.

/** A player's place in this match; small, and never given twice. */
export type Seat = number;

/** What a match and its clients say to each other. With the codec `binary` each is a `Uint8Array`. */
export interface MatchTypes {
  /** What clients send. Nothing checks it: a client can send any JSON. */
  input?: unknown;
  /** What `ctx.send` sends. */
  data?: unknown;
  /** What `ctx.publish` publishes, by key. */
  state?: object;
  /** What `ctx.finish` ends the match with. */
  result?: unknown;
}

export type StateOf<T extends MatchTypes> = T["state"] extends object ? T["state"] : Record<string, unknown>;

/** The types with which a class of match logic uses its `Context`. */
export type TypesOf<M> = {
  [K in keyof M & keyof Match]: M[K] extends (ctx: infer C, ...rest: never[]) => unknown ? (C extends Context<infer T> ? T : never) : never;
}[keyof M & keyof Match];

export interface Manifest {
  /** 1 to 64 of a-z, 0-9, '-', '_'. */
  name: string;
  /** For people; the node knows a module by its digest. Default: 0.1.0. */
  version?: string;
  /** Payloads are JSON values, or bytes. Default: json. */
  codec?: "json" | "binary";
  /** What a match survives: nothing, the death of its node, or a restart of all nodes too. Default: memory. */
  durability?: "memory" | "replicated" | "stored";
  /** Calls of `tick` a second, up to 128. Default: 0. */
  tickHz?: number;
  /** Default: 1. */
  minPlayers?: number;
  /** Default: 8. */
  maxPlayers?: number;
  /** Default: 0. */
  maxSpectators?: number;
  /** How long a seat is kept for a player whose connection dropped. Default: 15,000. */
  graceMs?: number;
  /** Whether `game.quick` may put players into its matches. Default: true. */
  quickPlay?: boolean;
  /** Whether its matches are shown in lists. Default: true. */
  listed?: boolean;
  extra?: Record<string, string>;
}

/**
 * The node calls these methods one at a time. A call that throws is undone, and the match plays on.
 *
 * The state of a match is the fields of its object. They are carried over to each new version of the script, and a new field begins with
 * its initial value. Variables outside of the object begin anew.
 */
export interface Match<T extends MatchTypes = MatchTypes> {
  /** The match begins. Throw a `Refusal` if it cannot. */
  start?(ctx: Context<T>, setup: Setup): void;
  /** `data` is what the client passed, or the match that transferred the player. Throw a `Refusal` to turn them away. */
  join?(ctx: Context<T>, player: Player, data: unknown): void;
  leave?(ctx: Context<T>, seat: Seat, reason: LeaveReason): void;
  /** An input of a client: check it. `n` is the client's number for it, or 0. */
  message?(ctx: Context<T>, from: Seat, input: T["input"], n: number): void;
  /** Ticks that could not be held are not made up, so `elapsedMs` may be seconds. */
  tick?(ctx: Context<T>, elapsedMs: number): void;
  /** A timer of `ctx.setTimer` is due. */
  timer?(ctx: Context<T>, id: number): void;
  /** Mail of another match. */
  receive?(ctx: Context<T>, sender: string, data: unknown): void;
  /** What became of the request with this number. */
  answer?(ctx: Context<T>, request: number, outcome: Outcome): void;
  /** Everything else. Ignore topics that you do not know. */
  signal?(ctx: Context<T>, signal: Signal): void;
  /** This seat has missed messages that are gone: send it what is not published. */
  resync?(ctx: Context<T>, seat: Seat): void;
  /** The state as a payload, in place of the fields. `load` gets it. */
  save?(): unknown;
  /** In place of `start` when the match continues from a saved state; saved fields are back already. Throw a `Refusal` if it cannot. */
  load?(ctx: Context<T>, setup: Setup, saved: Saved): void;
}

export interface MatchClass<M = Match> {
  new (): M;
  manifest: Manifest;
  /** Your own classes whose objects are in the fields, by names that stay the same in later versions: `{ Car, Track }`. */
  classes?: Record<string, { prototype: object }>;
}

/** Thrown in `start`, `join` or `load`, its message is told to whoever asked. It undoes nothing, so throw it first. */
export class Refusal extends Error {}

export interface Setup {
  matchId: string;
  /** The registered name of a zone or a named match. */
  name: string | undefined;
  /** What the creator passed. */
  params: unknown;
  /** Those for whom the matchmaker has reserved seats. */
  invited: Invitee[];
  extra: Record<string, string>;
}

export interface Invitee {
  playerId: string;
  team: number;
  party: string | undefined;
  /** Those of the ticket. */
  properties: Record<string, unknown>;
}

export interface Player {
  seat: Seat;
  id: string;
  name: string;
  role: "player" | "spectator" | "bot";
  team: number | undefined;
  /** The match that handed the player over. Without it the `data` of `join` is the client's word. */
  transferredFrom: string | undefined;
  extra: Record<string, string>;
}

export type LeaveReason = "left" | "timed-out" | "kicked" | "transferred" | "ended";

export interface Saved {
  /** The version that saved it. */
  by: string;
  state: unknown;
}

/** A stored value. `version` changes with every write. */
export interface Entry {
  key: string;
  data: unknown;
  version: string;
}

/** A read has no entry or one, a scan many, and a write one with the new version. */
export interface Outcome {
  entries: Entry[];
  /** conflict, not_found, too_large, no_target, refused, taken, busy, unavailable; others may come. */
  error?: string;
}

export type Signal =
  | { topic: "seat.away" | "seat.back"; seat: Seat }
  | { topic: "operator"; data: unknown }
  | { topic: "match.resumed"; reason: string }
  | { topic: "content.changed"; collection: string; key: string }
  | { topic: "invitee.absent"; player_id: string; reason: string };

export type Audience = "everyone" | "players" | "spectators" | Seat | readonly Seat[] | { except: Seat };

/** All that a match can do. It happens when the call returns. Requests carry a number of your choice, which `answer` gets back. */
export interface Context<T extends MatchTypes = MatchTypes> {
  /** News: everybody whom it is for gets it once and in order. */
  send(to: Audience, data: T["data"]): void;
  /** State: a slow client skips to the newest value of a key, and whoever joins gets the current ones. */
  publish<K extends string & keyof StateOf<T>>(key: K, value: StateOf<T>[K]): void;
  /** State that one seat sees. */
  publishTo<K extends string & keyof StateOf<T>>(seat: Seat, key: K, value: StateOf<T>[K]): void;
  unpublish(key: string & keyof StateOf<T>, seat?: Seat): void;
  /** `leave` follows this call. */
  kick(seat: Seat, reason: string): void;
  /** A seat that the match plays itself; none when it is full. */
  addBot(name: string): Seat | undefined;
  setJoinable(joinable: boolean): void;
  /** Shown in lists and usable in filters; at most 16 keys. */
  setLabel(label: Record<string, string> | [string, string][]): void;
  /** Ends the match after this call. */
  finish(result: T["result"]): void;
  /** Milliseconds since the match began, as `performance.now()`. They stand still within a call. */
  readonly nowMs: number;
  /** Milliseconds since 1970, as `Date.now()`. */
  readonly unixMs: number;
  /** Has `timer` called with this id, which is below 2^31; setting it again moves it. Unlike `setTimeout` it outlasts a new version. */
  setTimer(id: number, afterMs: number): void;
  cancelTimer(id: number): void;
  readonly random: Random;
  readonly mail: Mail;
  /** Durable values of this module. */
  storage(collection: string): Storage;
  /** Durable values of this module for one player, who may read them. */
  storageOf(playerId: string, collection: string): Storage;
  /** Reads what operators have put there for all matches. */
  readContent(request: number, collection: string, key: string): void;
  openBackfill(seats: number): void;
  closeBackfill(): void;
}

/** Seeded for each match, so a replay draws the same. */
export interface Random {
  /** From 0 to below 1, as `Math.random()`. */
  unit(): number;
  /** A whole number from 0 to `limit - 1`. */
  below(limit: number): number;
  /** 64 bits. */
  bits(): bigint;
  pick<I>(items: readonly I[]): I | undefined;
  /** In place. */
  shuffle<I>(items: I[]): I[];
}

/** A target is a match's id or a registered name. */
export interface Mail {
  /** Once and in order. Only a failure is answered. */
  tell(request: number, target: string, data: unknown): void;
  /** Moves a player there. If that fails they come back by `join` with the same `data`, which may not refuse. */
  transfer(request: number, seat: Seat, target: string, data: unknown): void;
  /** Writes to a channel of chat. */
  say(channel: string, text: string): void;
  /** Registers a name for this match. */
  claim(request: number, name: string): void;
  release(name: string): void;
}

/** With `ifVersion` a value is changed only if it has that version; with "" only if there is none. */
export interface Storage {
  read(request: number, key: string): void;
  write(request: number, key: string, value: unknown, ifVersion?: string): void;
  delete(request: number, key: string, ifVersion?: string): void;
  scan(request: number, prefix: string, limit: number): void;
}
