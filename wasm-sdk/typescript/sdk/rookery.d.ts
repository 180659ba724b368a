// The types for writing match logic for Rookery. A script's default export is a class that implements `Match` and has a `static manifest:
// Manifest`. Its other exports declare its backend, which services.d.ts describes.

import type { MatchCommit, Services, Stored, Values } from "./services.d.ts";

export type * from "./services.d.ts";

/** A player's place in this match: a small number that is never reused. */
export type Seat = number;

/** The types of a match's payloads. With the codec `binary` each is a `Uint8Array`. */
export interface MatchTypes {
  /**
   * The type of the inputs that `message` gets, such as `Infer<typeof Inputs>`. Without `static inputs` nothing validates them, and a
   * client can send any JSON.
   */
  input?: unknown;
  /** The type of the messages that `ctx.send` sends. */
  data?: unknown;
  /** The types of the values that `ctx.publish` publishes, by key. */
  state?: object;
  /** The synced state, for the type of `ctx.asSeen`: `Infer<typeof State>`. */
  synced?: object;
  /** The type of the result that is passed to `ctx.finish`. */
  result?: unknown;
  /** The class of the match, so that the names and arguments of `ctx.after` and `ctx.every` are checked against its public methods. */
  match?: object;
}

export type StateOf<T extends MatchTypes> = T["state"] extends object ? T["state"] : Record<string, unknown>;

/** Extracts the `MatchTypes` of a match class from the `Context` that its methods take. */
export type TypesOf<M> = {
  [K in keyof M & keyof Match]: M[K] extends (ctx: infer C, ...rest: never[]) => unknown ? (C extends Context<infer T> ? T : never) : never;
}[keyof M & keyof Match];

/** The type of the inputs that clients send to a match class, derived from its `static inputs`. Without those, it is `Otherwise`. */
export type InputOf<Class, Otherwise = unknown> = Class extends { inputs: infer S }
  ? S extends { readonly isTagged: true } & Sends<infer W>
    ? W
    : S extends Schema & { create(): unknown }
      ? Sent<S>
      : Otherwise
  : Otherwise;

/** The payload types of a match class, as a client uses them: `game.quick<ClientTypes<typeof Game>>("game")`. */
export type ClientTypes<Class extends new () => unknown> = [InputOf<Class, never>] extends [never]
  ? TypesOf<InstanceType<Class>>
  : Omit<[TypesOf<InstanceType<Class>>] extends [never] ? MatchTypes : TypesOf<InstanceType<Class>>, "input"> & { input: InputOf<Class> };

export interface Manifest {
  /** The module's name: 1 to 64 characters from a-z, 0-9, '-' and '_'. */
  name: string;
  /** The displayed version; nodes identify a module by its digest. Default: 0.1.0. */
  version?: string;
  /** The name that players see in the list of mods. Plain text, up to 64 characters for a mod. */
  title?: string;
  /** The module's author, as shown to players. Plain text, up to 64 characters for a mod. */
  author?: string;
  /** The module's description, as shown to players. Plain text on one line, up to 500 characters for a mod. */
  description?: string;
  /** Payloads are JSON values, or bytes. Default: json. */
  codec?: "json" | "binary";
  /**
   * What a crash may cost. `replicated`, the default: nothing while its backup lives, and else up to two minutes of play. `stored`: about a
   * second. `memory`: the whole match.
   */
  durability?: "memory" | "replicated" | "stored";
  /** How many times a second `tick` is called, up to 128. Default: 0. */
  tickHz?: number;
  /**
   * Paces each seat's inputs: one is applied before each tick, so that others see the seat's row move smoothly, and nobody gains speed by
   * sending more. `hz`, a multiple of `tickHz`, allows several inputs per tick. Inputs whose `type` is in `except` do not count against
   * the pace. Default: false.
   */
  pace?: boolean | { hz?: number; except?: readonly (string | number)[] };
  /** The minimum number of players in a match. Default: 1. */
  minPlayers?: number;
  /** The maximum number of players in a match. Default: 8. */
  maxPlayers?: number;
  /**
   * The maximum number of spectators with a seat, up to the operator's limit of usually 1,000. Watchers in the audience need no seat: see
   * the gate `watch`. Default: 0.
   */
  maxSpectators?: number;
  /** How far watchers and replays stay behind the running match, up to 900,000. Default: 0. */
  watchDelayMs?: number;
  /** How long a seat is kept for a player whose connection dropped. Default: 15,000. */
  graceMs?: number;
  /**
   * Whether a player still belongs to the match after `graceMs`. They get a free seat although the match is not joinable, and `game.quick`
   * and `game.queue` lead them back to it. Default: false.
   */
  comeBack?: boolean;
  /** How long the match keeps running while it is empty, up to the operator's limit. `Infinity` selects that limit. Default: a minute. */
  emptyMs?: number;
  /**
   * A `stored` match or a zone falls asleep when nobody has been connected for this long, and wakes when it is needed. Its timers still
   * fire, while ticks and repeating timers pause. With it `graceMs` may be up to a year. Default: 0, which is never.
   */
  sleepAfterMs?: number;
  /**
   * What joins wait for while an `async start` runs. `"start"`: all of it. `"requests"`: only until it first awaits something other than a
   * request, such as a timer. `"nothing"`: they do not wait. Default: `"requests"`.
   */
  joinsAwait?: "start" | "requests" | "nothing";
  /** Whether `game.quick` may put players into this module's matches. Default: true. */
  quickPlay?: boolean;
  /** Whether this module's matches are shown in match lists. Default: true. */
  listed?: boolean;
  /** The CPU time after which a call is aborted and undone, up to what the operator allows (5,000 by default). Default: 250. */
  cpuMs?: number;
  /** The CPU time after which a call of `start`, `save` or `load` is aborted. These calls use it instead of `cpuMs`. Default: 2,000. */
  stateCpuMs?: number;
  /**
   * Whether the module uses the backend. Default: true if it declares a part of one, or directly calls `ctx.commit`, `ctx.counter` or
   * another backend method.
   */
  backend?: boolean;
  /**
   * From where this module's matches accept mail and transfers: from any module, or only from its own namespace and the zones of its own
   * world. Default: any.
   */
  accepts?: "any" | "namespace";
  /** The collections in which each player may read the values that the server keeps for them, also in their export. Default: none. */
  readable?: readonly string[];
  /**
   * What happens to a player on whose inputs the match keeps throwing: they are slowed down, or kicked with the reason `failing_inputs`.
   * Default: slow.
   */
  failingPlayers?: "slow" | "remove";
  extra?: Record<string, string>;
}

/**
 * Match logic. The node calls these methods one at a time. A call that throws is undone, and the match continues.
 *
 * The state of a match is the fields of its object. They are carried over to each new version of the script, and a new field starts with
 * its initial value. Variables outside of the object are reset. Saving fails if a field could not be restored exactly.
 *
 * A method may be `async`. The code after an awaited request runs as a call of its own, and other calls may come in between.
 */
export interface Match<T extends MatchTypes = MatchTypes> {
  /** Called once, when the match is created. Throw a `Refusal` to reject the creation. */
  start?(ctx: Context<T>, setup: Setup): void;
  /** Called when a player gets a seat. `data` comes from the client, the gate `join` or the transferring match. Throw a `Refusal` to reject the player. */
  join?(ctx: Context<T>, player: Player, data: unknown): void;
  /**
   * Called when a seat is freed. A disconnected player leaves only after `graceMs`. At the end of the match it is called only in a
   * zone, with the reason `ended`. There a `leave` that throws is undone and called again later.
   */
  leave?(ctx: Context<T>, seat: Seat, reason: LeaveReason): void;
  /**
   * Called with a client's input. With `static inputs = t.tagged({ … })` only valid inputs arrive here; otherwise it may be any JSON. `n`
   * is the client's sequence number for the input, or 0.
   */
  message?(ctx: Context<T>, from: Seat, input: T["input"], n: number): void;
  /** Called `tickHz` times a second. Missed ticks are skipped, so `elapsedMs` may be seconds. */
  tick?(ctx: Context<T>, elapsedMs: number): void;
  /** Called when a timer of `ctx.setTimer` fires. */
  timer?(ctx: Context<T>, id: number): void;
  /** Called with mail from another match. `sender` is its id. */
  receive?(ctx: Context<T>, sender: string, data: unknown, module?: string): void;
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
  /** The schema of the match's field `state`, as a `t.struct`. With it, each client gets a live copy of that field. */
  schema?: Schema;
  /**
   * Lists classes of saved objects by name, for when an error in saving or loading asks for that. A renamed class is listed under its old
   * name: `{ Car: Vehicle }`. Most classes need no entry.
   */
  classes?: Record<string, { prototype: object }>;
  /**
   * The fields that are not saved. In a new version they have their initial values, and `load` may recreate them. The entry
   * `"WebAssembly"` declares that the memory of packages need not be saved either. Rapier needs no entry.
   */
  transient?: readonly string[];
}

/** How the objects of a class are saved and loaded; see {@link defineSave}. */
export interface SaveDefinition<T, Data> {
  /** Returns what is saved in place of the object. That may be anything that a field can hold, also objects that other fields hold. */
  save(object: T): Data;
  /** Makes the object from what `save` returned, possibly in an earlier version. The match's fields are not loaded yet. */
  load(data: Data): T;
  /**
   * Called once all objects and fields are loaded. Use it to close cycles: set the references that `load` could not read, because they
   * depend on this very object.
   */
  link?(object: T, data: Data): void;
}

/**
 * Defines how the objects of a class are saved, wherever the match's fields and timers hold them. It is for classes whose properties are
 * not all of their state, yours or a package's. Call it once, at the top level or in a `static` block.
 */
export function defineSave<T extends object, Data>(kind: { prototype: T }, definition: SaveDefinition<NoInfer<T>, Data>): void;

/**
 * Throw this to reject a `start`, `join`, `load` or the call of a function. The requester gets its message. A function then commits
 * nothing. In a match it undoes nothing, so throw it before changing state. If it is thrown after an awaited request, a player has already
 * joined and is kicked with the message, and a match that has already started is finished with `{ refused: message }`.
 */
export class Refusal extends Error {}

/** An awaited request was refused or has failed. */
export class RequestError extends Error {
  constructor(code: string, message?: string, index?: number);
  /** The error code, such as `conflict`, `floor`, `ceiling`, `not_found`, `key_reused`, `timeout`, `busy` or `invalid`. */
  readonly code: string;
  /** If a commit was refused, the index of the operation that caused it, counted from 0. */
  readonly index: number | undefined;
}

/** A player or a team in a game that is rated. */
export interface Side {
  /** A player's rating, or those of a team's members. */
  ratings: number | readonly number[];
  /** The side's finishing position. Lower is better, and equal ranks are a draw. */
  rank: number;
}

/**
 * Returns a whole number for each side: the change of the Elo rating of each of its members. Submit it to a board with `keep: "sum"` and an
 * `initial`. `k` is the largest change.
 */
export function elo(sides: readonly Side[], k?: number): number[];

export interface Setup {
  matchId: string;
  /** The registered name of a zone or a named match. */
  name: string | undefined;
  /** The parameters that the match's creator passed. */
  params: unknown;
  /** The players for whom the matchmaker reserved seats. */
  invited: Invitee[];
  extra: Record<string, string>;
}

export interface Invitee {
  playerId: string;
  team: number;
  party: string | undefined;
  /** The properties of the player's ticket, as the client stated them. A queue with `skill.board` sets the rating itself. */
  properties: Record<string, unknown>;
}

export interface Player {
  seat: Seat;
  id: string;
  name: string;
  role: "player" | "spectator" | "bot";
  team: number | undefined;
  /** The seat that the player had until their grace period ran out. They have its team again. */
  previousSeat?: Seat;
  /** The id of the match that transferred the player. Without it, the `data` of `join` comes from the client and must not be trusted. */
  transferredFrom: string | undefined;
  /** The module of that match. */
  transferredFromModule?: string | undefined;
  extra: Record<string, string>;
}

export type LeaveReason = "left" | "timed-out" | "kicked" | "transferred" | "ended";

export interface Saved {
  /** The version of the module that saved the state. */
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
  /** Why a transfer was `refused`, such as the message of the target's `Refusal`. */
  reason?: string;
}

/** Why a match ends. Its messages and writes while handling the signal `match.ending` still take effect, but it gets no answers. */
export type EndReason = "finished" | "empty" | "operator" | "failed" | "draining";

export type Signal =
  | { topic: "seat.away" | "seat.back"; seat: Seat }
  | { topic: "operator"; data: unknown }
  /** The signal that the match has been resumed, for example after an upgrade or a sleep. `slept_ms` is set when the reason is `woken`. */
  | { topic: "match.resumed"; reason: string; slept_ms?: number }
  | { topic: "match.ending"; reason: EndReason }
  | { topic: "content.changed"; collection: string; key: string }
  | { topic: "invitee.added"; player_id: string; team: number; party: string | null; properties: Record<string, unknown> }
  | { topic: "invitee.absent"; player_id: string; reason: string };

export type Audience = "everyone" | "players" | "spectators" | Seat | readonly Seat[] | { except: Seat };

/** The API of a match. Actions take effect when the call returns. Requests are awaited, or carry a number below 2^31 for `answer`. */
export interface Context<T extends MatchTypes = MatchTypes> extends Services {
  /** Sends a message. Each recipient gets it once and in order. */
  send(to: Audience, data: T["data"]): void;
  /** Publishes a state value. A slow client skips to the newest value of a key, and players who join get the current values. */
  publish<K extends string & keyof StateOf<T>>(key: K, value: StateOf<T>[K]): void;
  /** Publishes a state value that only one seat sees. */
  publishTo<K extends string & keyof StateOf<T>>(seat: Seat, key: K, value: StateOf<T>[K]): void;
  unpublish(key: string & keyof StateOf<T>, seat?: Seat): void;
  /** Syncs the state after this call, and not only after the next tick. A match without ticks syncs after every call. */
  sync(): void;
  /** Marks a `manual()` part of the state as changed, so the next sync reads it. `name` is its path, like `"walls"` or `"level.walls"`. */
  touch(name: string): void;
  /**
   * For lag compensation: returns a copy of a row of a map with `history()`, with its smooth fields as the sender of the current input saw
   * them. It is `undefined` if the row did not exist then, or is gone now. A row that was deleted and set again is a new one.
   */
  asSeen<K extends string & keyof MapsOf<T>>(table: K, key: KeyOf<MapsOf<T>[K]>): RowOf<MapsOf<T>[K]> | undefined;
  /** Removes a player from the match. `leave` follows this call. */
  kick(seat: Seat, reason: string): void;
  /** Adds a seat that the match logic controls. Returns `undefined` when the match is full. */
  addBot(name: string): Seat | undefined;
  /** Opens or closes the match for further players. */
  setJoinable(joinable: boolean): void;
  /** Sets the label that match lists show and filter by; its values become texts. Throws a `RangeError` above 16 keys, or 256 bytes in a text. */
  setLabel(label: Record<string, string | number | boolean> | [string, string | number | boolean][]): void;
  /** Ends the match after this call and the signal `match.ending`. Its writes, chat and mail still happen, and its record is written after them. */
  finish(result: T["result"]): void;
  /** The match's id. Whoever knows it can ask for a seat. */
  readonly matchId: string;
  /** Milliseconds since the match began, as `performance.now()`. The value is constant within a call. */
  readonly nowMs: number;
  /** Milliseconds since 1970, as `Date.now()`. */
  readonly unixMs: number;
  /**
   * Calls `method(ctx, ...args)` of the match once, and returns an id for `clearTimeout`. The timer is saved with the fields, so it
   * survives an upgrade and a restart, and its arguments keep their identity with the objects in the fields. A match with a `save` of its
   * own cannot use it.
   */
  after<K extends TimerMethod<T["match"]>>(ms: number, method: K, ...args: TimerArguments<T["match"], K>): number;
  /** Calls `method(ctx, ...args)` every `ms` without drift, and returns an id for `clearInterval`. The timer is saved with the fields. */
  every<K extends TimerMethod<T["match"]>>(ms: number, method: K, ...args: TimerArguments<T["match"], K>): number;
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
  /** Reads a value of the shared content that operators write. */
  content<V = unknown>(collection: string, key: string): Promise<Stored<V> | null>;
  /**
   * Begins a commit, which is sent when this call ends and is applied once. If the match is restored from a save and runs this code again,
   * that makes a new commit. A commit in the call that finishes the match is in the same transaction as the match's end.
   */
  commit(): MatchCommit;
  /**
   * Begins a commit with an idempotency key: it is applied once per match, even if the match is restored from a save. A repeated key
   * changes nothing and returns the first results. With other operations it is refused with `key_reused`.
   */
  commit(key: string): MatchCommit;
  /** @deprecated Every key is strict: leave the option out (upgrade step "keys"). */
  commit(key: string, options: { strict?: boolean }): MatchCommit;
  /**
   * Asks the matchmaking queue for `seats` more players, replacing any earlier request. The signal `invitee.added` announces each player,
   * and one who does not show up is replaced. They can join even while the match is not joinable.
   */
  openBackfill(seats: number): void;
  /** Withdraws the request of `openBackfill`. Players whose seats are reserved may still come. */
  closeBackfill(): void;
  /** How many people watch the match without a seat. It changes at most every 2 s, and is briefly 0 after an upgrade or a restore. */
  readonly watchers: number;
  /** Bookmarks the current time in the match's replay with this text, for every viewer. A match has up to 500, of up to 200 bytes each. */
  mark(text: string): void;
  /** Keeps the match's recording for `days` days after its end, up to the operator's limit. `Infinity` selects that limit. */
  keepRecording(days: number): void;
}

/** The method names that `ctx.after` and `ctx.every` accept for the class `M`. Any string if the match's types do not set `match`. */
type TimerMethod<M> = M extends object
  ? [keyof M] extends [never]
    ? string
    : { [K in keyof M]-?: M[K] extends (...values: never) => void ? K : never }[keyof M] & string
  : string;

/** The parameter types of the method `K` of `M`, after its first parameter, the context. */
type TimerArguments<M, K> = K extends keyof M ? (M[K] extends (...values: infer P) => void ? AfterContext<P> : never) : unknown[];
type AfterContext<P> = P extends []
  ? []
  : P extends [ctx?: infer First, ...infer Rest]
    ? unknown extends First
      ? Rest
      : "random" extends keyof NonNullable<First>
        ? Rest
        : [theMethodMustTakeTheContextFirst: never]
    : never;

/** The match's seeded random number generator. A replay draws the same numbers. */
export interface Random {
  /** Returns a random number from 0 to below 1, like `Math.random()`. */
  unit(): number;
  /** Returns a random whole number from 0 to `limit - 1`. */
  below(limit: number): number;
  /** 64 random bits. */
  bits(): bigint;
  pick<I>(items: readonly I[]): I | undefined;
  /** Shuffles the array in place. */
  shuffle<I>(items: I[]): I[];
}

/** Sends messages and players to other matches, on any node. A target is a match's id or a registered name. */
export interface Mail {
  /**
   * Sends mail, which the target gets in `receive`, once and in order. Only a failure is answered, such as `refused`. `lossy` mail is sent
   * at once and never resent or answered: it may be lost, or overtake other mail.
   */
  tell(request: number, target: string, data: unknown, options?: { lossy?: boolean }): void;
  /**
   * Moves a player to the target. If that fails, `answer` is called, and the player returns through `join` with the same `data` and cannot
   * be refused. What `answer` sends to the old seat reaches them on the new one.
   */
  transfer(request: number, seat: Seat, target: string, data: unknown): void;
  /** Sends a chat message as the match, to a `room:`, a `world:` or the match's own channel. */
  say(channel: string, text: string): void;
  /** Registers a name for this match. */
  claim(request: number, name: string): void;
  /** Registers a name for this match, or fails with `taken`. */
  claim(name: string): Promise<void>;
  release(name: string): void;
}

/**
 * A collection of durable values. With `ifVersion`, a value is changed only if it has that version, or for "" only if it does not exist.
 * Requests are applied once and in order, even after `finish`. A database outage only delays the answer.
 */
export interface Storage extends Values {
  /** Writes a value, or fails with `conflict` if it has another `version` than the given one. */
  put(key: string, value: unknown, options?: { version?: string }): Promise<{ version: string }>;
  read(request: number, key: string): void;
  write(request: number, key: string, value: unknown, ifVersion?: string): void;
  delete(request: number, key: string, ifVersion?: string): void;
  delete(key: string, options?: { version?: string }): Promise<void>;
  /** Reads up to `limit` values whose keys begin with `prefix`, in key order, and 1,000 at most. The outcome has a `cursor` if more remain. */
  scan(request: number, prefix: string, limit: number, cursor?: string): void;
}

/**
 * The builders of schemas, which describe synced state (docs/reference/state.md) and inputs (docs/reference/inputs.md). A page can import
 * the file with the schema too.
 */
export const t: Types;

/** The value that a schema describes, as match logic has it: `Infer<typeof Car>`. */
export type Infer<S extends Schema> = NonNullable<S["types"]>["value"];

/** The value that a schema describes, as a client has it: read-only, and without what is hidden. */
export type Seen<S extends Schema> = NonNullable<S["types"]>["seen"];

/** The input that a schema describes, as a client sends it: a field with a default may be missing, and collections are those of JSON. */
export type Sent<S extends Schema> = "sent" extends keyof S ? (S extends Sends<infer W> ? W : never) : Infer<S>;

export interface Types {
  /** An object with these fields. Properties that the schema does not name stay on the server. */
  struct<F extends Record<string, Schema>>(fields: F): StructSchema<StructOf<F>, SeenStructOf<F>> & Sends<SentStructOf<F>>;
  /** A tagged union for `static inputs`: an input is one of these structs, with that struct's name in its field `type`. */
  tagged<F extends Record<string, Schema<object>>>(structs: F): TaggedSchema<F>;
  bool(): ValueSchema<boolean>;
  /** A signed 32-bit integer. */
  int(): NumberSchema;
  /** One of these texts. The first is the default. */
  enum<const V extends string>(...values: [V, ...V[]] | [readonly V[]]): ValueSchema<NoInfer<V>>;
  /** A number that is sent as a multiple of `step`, such as 1 / 16 or 0.01, up to 2^31 steps from zero. */
  fixed(step: number): NumberSchema;
  /** Radians, sent as one of 2^`bits` directions from 0 to below 2π. `bits` is from 2 to 16. */
  angle(bits: number): NumberSchema;
  /** A number that is sent as a 32-bit float. `fixed` takes fewer bytes. */
  float(): NumberSchema;
  /** A number that is sent exactly. */
  double(): ValueSchema<number> & Bounds;
  text(): ValueSchema<string> & Bounds;
  bytes(): ValueSchema<Uint8Array> & Bounds & Sends<readonly number[]>;
  /** A value or a struct that may be `undefined`, which is the default. */
  optional<S extends Schema>(type: S): ValueSchema<Infer<S> | undefined, Seen<S> | undefined> & Sends<Sent<S> | null | undefined>;
  /** An array. Taking an item from its front changes all others, so things that come and go are better in a map. */
  list<S extends Schema>(item: S): ListSchema<Infer<S>, Seen<S>> & Sends<readonly Sent<S>[]>;
  /** A `Set` of `t.int()`, `t.text()` or `t.enum(…)`. Its order does not reach clients. */
  set<S extends Schema>(member: S): SetSchema<Infer<S>> & Sends<readonly Infer<S>[]>;
  /** A `Map` whose keys are texts. */
  map<S extends Schema>(row: S): MapSchema<string, Infer<S>, Seen<S>> & Sends<Record<string, Sent<S>>>;
  /** A `Map` whose keys are `t.int()` or `t.text()`. */
  map<K extends number | string, S extends Schema>(key: Schema<K, K>, row: S): MapSchema<K, Infer<S>, Seen<S>> & Sends<Record<K, Sent<S>>>;
  /** A `Map` whose keys are seats. */
  bySeat<S extends Schema>(row: S): MapSchema<Seat, Infer<S>, Seen<S>> & Sends<Record<Seat, Sent<S>>>;
  /** A map from each seat to a `Viewer`, which sets what that seat sees. Clients never get this map. */
  viewers(): Schema<Map<Seat, Viewer>, never>;
  /** A field that stays on the server, with its default or a function that makes one: `t.local(0)`, `t.local(() => new Set<Seat>())`. */
  local<V>(initial: V | (() => V)): Schema<V, never>;
}

export interface Viewer {
  /** The groups whose rows the seat sees, up to 64. `undefined` is skipped. */
  groups?: (string | number | undefined)[];
  /** The x coordinate from which the seat looks, for `near` rules. Default: that of its own row. */
  x?: number;
  y?: number;
  /** Overrides the radius of every `near` rule for this seat. */
  radius?: number;
  /** Makes this seat see what the given seat sees. */
  follows?: Seat;
  /** Makes this seat see everything, including what is hidden. */
  all?: boolean;
}

export interface Schema<V = unknown, S = unknown> {
  /** Exists only at the type level, to carry the types for `Infer` and `Seen`. */
  readonly types?: { value: V; seen: S };
  /** Exists only at the type level, to carry the type of a client's copy. */
  readonly seen?: S;
  /** Makes the default value. */
  create(): V;
}

/**
 * The rules for who sees a part of the state, and for when it is synced. `Hidden` is the schema type that a visibility rule returns. Its
 * `field` is a field of the rows or of an enclosing struct, and one in a nested struct is written `"look.team"`.
 */
export interface Rules<Hidden> {
  /**
   * Shows this part of the state to one seat only. That is the seat in the `t.int` field `field`, or else the key of the `t.bySeat` map
   * that this part is or is in.
   */
  owner(field?: string): Hidden;
  /** Shows this part of the state only to seats whose `groups` in `t.viewers()` include `field`'s value, or by default the map's key. */
  group(field?: string): Hidden;
  /** Checks this part of the state for changes only after `ctx.touch(name)`. Use it for large parts that seldom change. */
  manual(): this;
}

export interface Sends<W> {
  /** Exists only at the type level, to carry the type for `Sent`. */
  readonly sent?: { json: W };
}

export interface Defaults<V> {
  /**
   * Sets the default value. It is used by `create`, for rows that an upgrade extends, by a page whose match lacks the field, and for an
   * input that omits it. Each use gets its own copy.
   */
  default(value: V): this & HasDefault;
}

export interface HasDefault {
  /** Exists only at the type level, to mark a schema that has a default. */
  readonly hasDefault: true;
}

/** Limits on a value or its length. An input outside them is dropped. They do not apply to synced state. */
export interface Bounds {
  /** Sets the minimum value of a number, or the minimum length. */
  min(least: number): this;
  /** Sets a number's maximum value, or the maximum length. By default that is 4,096 for a text or bytes, and 1,024 for a collection. */
  max(most: number): this;
}

export interface ValueSchema<V, S = V> extends Schema<V, S>, Rules<ValueSchema<V, S | undefined>>, Defaults<V> {}

export interface NumberSchema<S = number> extends Schema<number, S>, Rules<NumberSchema<number | undefined>>, Defaults<number>, Bounds {
  /** Makes clients interpolate this number, except across a change of more than `jump`. Steady movement then takes fewer bytes. */
  smooth(options?: { jump?: number }): this;
  /** Rounds an input's `t.float`, `t.fixed` or `t.angle` to its type's precision before the page predicts with it. That saves bytes. */
  rounded(): this;
}

export interface StructSchema<V, S> extends Schema<V, S>, Rules<StructSchema<V, S | undefined>>, Defaults<Given<V>> {
  /** Makes an object with these values, and defaults for the rest. */
  create(given?: Given<V>): V;
  /**
   * Calls `change(row, input)` with the row rounded as it is sent, and rounds the numbers that it changes; the others stay exact. A client
   * that predicts the row gets the same result.
   */
  step<Row extends V, I, R>(row: Row, input: I, change: (row: Row, input: I) => R): R;
  /**
   * For the state's own schema: calls `change(state, ...rest)`, and rounds the rows that it uses, changes or spawns as they are sent. A client
   * that runs the function in `predictRows` gets the same result. Do not keep the state or the maps that `change` gets.
   */
  stepRows<State extends V, A extends unknown[], R>(state: State, change: (state: State, ...rest: A) => R, ...rest: A): R;
}

export interface ListSchema<V, S> extends Schema<V[], readonly S[]>, Rules<ListSchema<V, S>>, Defaults<readonly V[]>, Bounds {}

export interface SetSchema<K> extends Schema<Set<K>, ReadonlySet<K>>, Rules<SetSchema<K>>, Defaults<ReadonlySet<K>>, Bounds {}

type TagOf<F> = keyof F & (string | number);

export interface TaggedSchema<F extends Record<string, Schema>>
  extends Schema<{ [K in TagOf<F>]: Flat<{ type: K extends number ? K | `${K}` : K } & Infer<F[K]>> }[TagOf<F>], never>,
    Sends<{ [K in TagOf<F>]: Flat<{ type: K } & Sent<F[K]>> }[TagOf<F>]> {
  /** Exists only at the type level, to mark a `t.tagged` schema. */
  readonly isTagged: true;
}

export interface MapSchema<K, V, S>
  extends Schema<Map<K, V>, ReadonlyMap<K, S>>,
    Rules<MapSchema<K, V, S>>,
    Defaults<ReadonlyMap<K, V>>,
    Bounds {
  /**
   * Shows a seat only the rows within `radius` of its own row. `x` and `y` name the position fields. A visible row stays visible until it
   * is 1.1 times as far. `max` keeps only that many of the nearest rows, with the same margin.
   */
  near(x: string, y: string, options: { radius: number; max?: number }): this;
  /** Keeps the history of the smooth fields for the last `ms` milliseconds, up to 2,000, for `ctx.asSeen`. */
  history(ms: number): this;
}

/** Some of the fields of a struct, and of its nested structs. */
export type Given<V> = { [K in keyof V]?: V[K] extends Record<string, unknown> ? Given<V[K]> : V[K] };

type Flat<O> = { [K in keyof O]: O[K] } & {};
type StructOf<F extends Record<string, Schema>> = Flat<
  { [K in keyof F as undefined extends Infer<F[K]> ? never : K]: Infer<F[K]> } & {
    [K in keyof F as undefined extends Infer<F[K]> ? K : never]?: Infer<F[K]>;
  }
>;
type MayLack<S extends Schema> = S extends HasDefault ? true : undefined extends Infer<S> ? true : false;
type SentStructOf<F extends Record<string, Schema>> = Flat<
  { [K in keyof F as MayLack<F[K]> extends true ? never : K]: Sent<F[K]> } & {
    [K in keyof F as MayLack<F[K]> extends true ? K : never]?: Sent<F[K]>;
  }
>;
type SeenStructOf<F extends Record<string, Schema>> = Flat<
  { readonly [K in keyof F as [Seen<F[K]>] extends [never] ? never : undefined extends Seen<F[K]> ? never : K]: Seen<F[K]> } & {
    readonly [K in keyof F as undefined extends Seen<F[K]> ? K : never]?: Seen<F[K]>;
  }
>;

// biome-ignore lint/suspicious/noExplicitAny: without `synced` in the match's types nothing is known of a row.
type MapsOf<T extends MatchTypes> = T["synced"] extends object ? T["synced"] : Record<string, Map<string | number, any>>;
type KeyOf<M> = M extends Map<infer K, unknown> ? K : never;
type RowOf<M> = M extends Map<unknown, infer R> ? R : never;
