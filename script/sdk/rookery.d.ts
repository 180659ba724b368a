// Match logic for Rookery. A script's default export is a class that implements `Match` and has a `static manifest: Manifest`.

/** A player's place in this match: a small number that is never reused. */
export type Seat = number;

/** The types of a match's payloads. With the codec `binary` each is a `Uint8Array`. */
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
  /** The displayed version; nodes identify a module by its digest. Default: 0.1.0. */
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
  /** The CPU time at which a call is cut and undone, up to what the operator allows (5,000 by default). Default: 250. */
  cpuMs?: number;
  /** The same for `start`, `save` and `load`. Default: 2,000. */
  stateCpuMs?: number;
  extra?: Record<string, string>;
}

/**
 * Match logic. The node calls these methods one at a time. A call that throws is undone, and the match continues.
 *
 * The state of a match is the fields of its object. They are carried over to each new version of the script, and a new field starts with
 * its initial value. Variables outside of the object are reset. A field that would not come back as it is makes saving refuse.
 */
export interface Match<T extends MatchTypes = MatchTypes> {
  /** Called once, when the match is created. Throw a `Refusal` to reject the creation. */
  start?(ctx: Context<T>, setup: Setup): void;
  /** Called when a player gets a seat. `data` comes from the client or the transferring match. Throw a `Refusal` to reject the player. */
  join?(ctx: Context<T>, player: Player, data: unknown): void;
  /** Called when a seat is freed. A disconnected player leaves only after `graceMs`. It is not called at the end of the match. */
  leave?(ctx: Context<T>, seat: Seat, reason: LeaveReason): void;
  /** Called with a client's input, which must be validated. `n` is the client's number for it, or 0. */
  message?(ctx: Context<T>, from: Seat, input: T["input"], n: number): void;
  /** Called `tickHz` times a second. Missed ticks are skipped, so `elapsedMs` may be seconds. */
  tick?(ctx: Context<T>, elapsedMs: number): void;
  /** Called when a timer of `ctx.setTimer` fires. */
  timer?(ctx: Context<T>, id: number): void;
  /** Called with mail from another match. */
  receive?(ctx: Context<T>, sender: string, data: unknown): void;
  /** Called with the result of a numbered request. */
  answer?(ctx: Context<T>, request: number, outcome: Outcome): void;
  /** Called for other notifications, such as disconnects. Ignore unknown topics. `match.ending` is the last call of a match. */
  signal?(ctx: Context<T>, signal: Signal): void;
  /** Called when a seat has missed messages that are no longer kept: send it the state that is not published. */
  resync?(ctx: Context<T>, seat: Seat): void;
  /** Returns the state to save instead of the fields. `load` receives it. */
  save?(): unknown;
  /** Called instead of `start` when the match continues from a save; saved fields are restored first. May throw a `Refusal`. */
  load?(ctx: Context<T>, setup: Setup, saved: Saved): void;
}

export interface MatchClass<M = Match> {
  new (): M;
  manifest: Manifest;
  /** Your own classes whose objects are in the fields, by names that stay the same in later versions: `{ Car, Track }`. */
  classes?: Record<string, { prototype: object }>;
  /** Fields that are not saved. In a new version they have their initial values, and `load` may make them anew. */
  transient?: readonly string[];
}

/** Rejects a `start`, `join` or `load`; the requester gets its message. It undoes nothing, so throw it before changing state. */
export class Refusal extends Error {}

export interface Setup {
  matchId: string;
  /** The registered name of a zone or a named match. */
  name: string | undefined;
  /** The creator's parameters. */
  params: unknown;
  /** The players for whom the matchmaker reserved seats. */
  invited: Invitee[];
  extra: Record<string, string>;
}

export interface Invitee {
  playerId: string;
  team: number;
  party: string | undefined;
  /** The properties of the player's ticket, as the client stated them. */
  properties: Record<string, unknown>;
}

export interface Player {
  seat: Seat;
  id: string;
  name: string;
  role: "player" | "spectator" | "bot";
  team: number | undefined;
  /** The id of the match that transferred the player. Without it, the `data` of `join` comes from the client and must not be trusted. */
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

/** The result of a request: no entry or one for a read, many for a scan, and one with the new version for a write. */
export interface Outcome {
  entries: Entry[];
  /** Set when a scan has left values out. Pass it to the next `scan` to get them. */
  cursor?: string;
  /** Why the request failed: conflict, not_found, too_large, no_target, refused, taken, busy or unavailable. Newer nodes may add more. */
  error?: string;
}

/** Why a match ends. The messages and writes of the call for `match.ending` count, but it gets no answers. */
export type EndReason = "finished" | "empty" | "operator" | "failed" | "draining";

export type Signal =
  | { topic: "seat.away" | "seat.back"; seat: Seat }
  | { topic: "operator"; data: unknown }
  | { topic: "match.resumed"; reason: string }
  | { topic: "match.ending"; reason: EndReason }
  | { topic: "content.changed"; collection: string; key: string }
  | { topic: "invitee.absent"; player_id: string; reason: string };

export type Audience = "everyone" | "players" | "spectators" | Seat | readonly Seat[] | { except: Seat };

/** The API of a match. Actions take effect when the call returns. Requests carry a number of your choice, which `answer` gets back. */
export interface Context<T extends MatchTypes = MatchTypes> {
  /** Sends a message. Each recipient gets it once and in order. */
  send(to: Audience, data: T["data"]): void;
  /** Publishes a state value. A slow client skips to the newest value of a key, and players who join get the current values. */
  publish<K extends string & keyof StateOf<T>>(key: K, value: StateOf<T>[K]): void;
  /** Publishes a state value that only one seat sees. */
  publishTo<K extends string & keyof StateOf<T>>(seat: Seat, key: K, value: StateOf<T>[K]): void;
  unpublish(key: string & keyof StateOf<T>, seat?: Seat): void;
  /** Removes a player from the match. `leave` follows this call. */
  kick(seat: Seat, reason: string): void;
  /** Adds a seat that the match logic controls. Returns `undefined` when the match is full. */
  addBot(name: string): Seat | undefined;
  /** Opens or closes the match for further players. */
  setJoinable(joinable: boolean): void;
  /** Sets the label that match lists show and filter by; at most 16 keys. */
  setLabel(label: Record<string, string> | [string, string][]): void;
  /** Ends the match after this call and the signal `match.ending`. Its writes, chat and mail still happen, and its record is written after them. */
  finish(result: T["result"]): void;
  /** Milliseconds since the match began, as `performance.now()`. The value is constant within a call. */
  readonly nowMs: number;
  /** Milliseconds since 1970, as `Date.now()`. */
  readonly unixMs: number;
  /** Calls `timer` once with this id (below 2^31). Setting the id again reschedules it. Unlike `setTimeout` it survives an upgrade. */
  setTimer(id: number, afterMs: number): void;
  cancelTimer(id: number): void;
  readonly random: Random;
  readonly mail: Mail;
  /** Durable values of this module. */
  storage(collection: string): Storage;
  /** Durable values of this module for one player, who may read them. */
  storageOf(playerId: string, collection: string): Storage;
  /** Reads a value of the shared content that operators write. The result arrives in `answer`. */
  readContent(request: number, collection: string, key: string): void;
  /**
   * Has no effect yet: the node records the number of seats, but **the matchmaker does not act on backfill** and sends no players. To
   * refill a running match, keep it joinable and let players use `game.quick` or `game.join`.
   */
  openBackfill(seats: number): void;
  /** Withdraws the request of `openBackfill`. Has no effect yet: the matchmaker does not act on backfill. */
  closeBackfill(): void;
}

/** The match's seeded random number generator. A replay draws the same numbers. */
export interface Random {
  /** From 0 to below 1, as `Math.random()`. */
  unit(): number;
  /** A whole number from 0 to `limit - 1`. */
  below(limit: number): number;
  /** 64 random bits. */
  bits(): bigint;
  pick<I>(items: readonly I[]): I | undefined;
  /** Shuffles the array in place. */
  shuffle<I>(items: I[]): I[];
}

/** Sends messages and players to other matches, on any node. A target is a match's id or a registered name. */
export interface Mail {
  /** Sends mail, which the target gets in `receive`, once and in order. Only a failure is answered. */
  tell(request: number, target: string, data: unknown): void;
  /** Moves a player to the target. If that fails, the player returns through `join` with the same `data`, and cannot be refused. */
  transfer(request: number, seat: Seat, target: string, data: unknown): void;
  /** Sends a chat message as the match, to a `room:`, a `world:` or the match's own channel. */
  say(channel: string, text: string): void;
  /** Registers a name for this match. */
  claim(request: number, name: string): void;
  release(name: string): void;
}

/**
 * A collection of durable values. With `ifVersion` a value is changed only if it has that version; with "" only if there is none.
 * Requests happen once and in order, also after `finish`. A database that is away only delays the answer.
 */
export interface Storage {
  read(request: number, key: string): void;
  write(request: number, key: string, value: unknown, ifVersion?: string): void;
  delete(request: number, key: string, ifVersion?: string): void;
  /** Reads up to `limit` values whose keys begin with `prefix`, in key order, and 1,000 at most. The outcome has a `cursor` if more remain. */
  scan(request: number, prefix: string, limit: number, cursor?: string): void;
}
