// Match logic for Rookery. A script's default export is a class that implements `Match` and has a `static manifest: Manifest`.
// Its other exports declare its backend, which services.d.ts describes.

import type { MatchCommit, Services, Stored, Values } from "./services.d.ts";

export type * from "./services.d.ts";

/** A player's place in this match: a small number that is never reused. */
export type Seat = number;

/** The types of a match's payloads. With the codec `binary` each is a `Uint8Array`. */
export interface MatchTypes {
  /** What `message` gets: `Infer<typeof Inputs>`. Without `static inputs` nothing checks it, and a client can send any JSON. */
  input?: unknown;
  /** What `ctx.send` sends. */
  data?: unknown;
  /** What `ctx.publish` publishes, by key. */
  state?: object;
  /** The synced state, for the type of `ctx.asSeen`: `Infer<typeof State>`. */
  synced?: object;
  /** What `ctx.finish` ends the match with. */
  result?: unknown;
  /** The class of the match, so that the names and arguments of `ctx.after` and `ctx.every` are checked against its public methods. */
  match?: object;
}

export type StateOf<T extends MatchTypes> = T["state"] extends object ? T["state"] : Record<string, unknown>;

/** The types with which a class of match logic uses its `Context`. */
export type TypesOf<M> = {
  [K in keyof M & keyof Match]: M[K] extends (ctx: infer C, ...rest: never[]) => unknown ? (C extends Context<infer T> ? T : never) : never;
}[keyof M & keyof Match];

/** What clients send to a class of match logic: by its `static inputs`, or else `Otherwise`. */
export type InputOf<Class, Otherwise = unknown> = Class extends { inputs: { readonly isTagged: true } & Sends<infer W> } ? W : Otherwise;

/** The types with which a page plays a class of match logic: `game.quick<ClientTypes<typeof Game>>("game")`. */
export type ClientTypes<Class extends new () => unknown> = [InputOf<Class, never>] extends [never]
  ? TypesOf<InstanceType<Class>>
  : Omit<[TypesOf<InstanceType<Class>>] extends [never] ? MatchTypes : TypesOf<InstanceType<Class>>, "input"> & { input: InputOf<Class> };

export interface Manifest {
  /** 1 to 64 of a-z, 0-9, '-', '_'. */
  name: string;
  /** The displayed version; nodes identify a module by its digest. Default: 0.1.0. */
  version?: string;
  /** The name that players see in the list of mods. Plain text, for a mod of up to 64 characters. */
  title?: string;
  /** Who made it, as players see it. Plain text, for a mod of up to 64 characters. */
  author?: string;
  /** What it is about, as players see it. Plain text on one line, for a mod of up to 500 characters. */
  description?: string;
  /** Payloads are JSON values, or bytes. Default: json. */
  codec?: "json" | "binary";
  /** What a match survives: nothing, the death of its node, or a restart of all nodes too. Default: memory. */
  durability?: "memory" | "replicated" | "stored";
  /** Calls of `tick` a second, up to 128. Default: 0. */
  tickHz?: number;
  /**
   * Applies each seat's inputs evenly, one before each tick, so that the others see its row move smoothly and nobody is faster for sending
   * more. `hz` makes it several a tick, and is a multiple of `tickHz`. Inputs whose `type` is in `except` take no step. Default: false.
   */
  pace?: boolean | { hz?: number; except?: readonly (string | number)[] };
  /** Default: 1. */
  minPlayers?: number;
  /** Default: 8. */
  maxPlayers?: number;
  /** Spectators with a seat, up to the operator's limit of usually 1,000. An audience needs none: see the gate `watch`. Default: 0. */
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
  /** How long the match stays while nobody is in it, up to the operator's limit, which `Infinity` asks for. Default: a minute. */
  emptyMs?: number;
  /**
   * A `stored` match or a zone falls asleep when nobody has been connected for this long, and wakes when it is needed. Its timers still
   * fire, while ticks and repeating timers pause. With it `graceMs` may be up to a year. Default: 0, which is never.
   */
  sleepAfterMs?: number;
  /**
   * What joins wait for while an `async start` runs: all of `"start"`, its `"requests"` until it first awaits something else, such as a
   * timer, or `"nothing"`. Default: `"requests"`.
   */
  joinsAwait?: "start" | "requests" | "nothing";
  /** Whether `game.quick` may put players into its matches. Default: true. */
  quickPlay?: boolean;
  /** Whether its matches are shown in lists. Default: true. */
  listed?: boolean;
  /** The CPU time at which a call is cut and undone, up to what the operator allows (5,000 by default). Default: 250. */
  cpuMs?: number;
  /** The same for `start`, `save` and `load`. Default: 2,000. */
  stateCpuMs?: number;
  /**
   * Whether the module uses the backend. Default: it does if it declares a part of one, or plainly calls
   * `ctx.commit`, `ctx.counter` or their kin.
   */
  backend?: boolean;
  /**
   * Whose mail and transfers its matches take: those of any module, or only those of its own namespace and of the zones of its own world.
   * Default: any.
   */
  accepts?: "any" | "namespace";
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
 * its initial value. Variables outside of the object are reset. A field that would not come back as it is makes saving refuse.
 *
 * A method may be `async`. The code after an awaited request runs as a call of its own, and other calls may come in between.
 */
export interface Match<T extends MatchTypes = MatchTypes> {
  /** Called once, when the match is created. Throw a `Refusal` to reject the creation. */
  start?(ctx: Context<T>, setup: Setup): void;
  /** Called when a player gets a seat. `data` comes from the client, the gate `join` or the transferring match. Throw a `Refusal` to reject the player. */
  join?(ctx: Context<T>, player: Player, data: unknown): void;
  /**
   * Called when a seat is freed. A disconnected player leaves only after `graceMs`. At the end of the match it is called only in a consistent
   * world, with the reason `ended`. There a `leave` that throws is undone and called again later.
   */
  leave?(ctx: Context<T>, seat: Seat, reason: LeaveReason): void;
  /**
   * Called with a client's input. With `static inputs = t.tagged({ … })` only one that fits gets here; otherwise it may be any JSON. `n` is
   * the client's number for it, or 0.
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
  /** Describes the field `state`, of which each client then has a live copy: a `t.struct`. */
  schema?: Schema;
  /** Classes in the fields that a refusal asks for, such as one that was renamed: `{ Car: Vehicle }`. Most classes need no entry. */
  classes?: Record<string, { prototype: object }>;
  /**
   * Fields that are not saved. In a new version they have their initial values, and `load` may make them anew. `"WebAssembly"` says
   * the same of the memory of packages. Rapier needs no entry.
   */
  transient?: readonly string[];
}

/** How the objects of a class are saved and loaded; see {@link defineSave}. */
export interface SaveDefinition<T, Data> {
  /** Returns what is saved in place of the object. That may be anything that a field can hold, also objects that other fields hold. */
  save(object: T): Data;
  /** Makes the object from what `save` returned, possibly in an earlier version. The match's fields are not loaded yet. */
  load(data: Data): T;
  /** Called when all objects and fields are loaded. Set here what `load` cannot read, because it needs this very object. */
  link?(object: T, data: Data): void;
}

/**
 * Says how the objects of a class are saved, wherever the match's fields and timers hold them. It is for classes whose properties are not
 * all of their state, yours or a package's. Call it once, at the top level or in a `static` block.
 */
export function defineSave<T extends object, Data>(kind: { prototype: T }, definition: SaveDefinition<NoInfer<T>, Data>): void;

/**
 * Rejects a `start`, `join`, `load` or the call of a function; the requester gets its message. A function commits nothing then. In a match
 * it undoes nothing, so throw it before changing state. After an awaited request the player has joined already, and is kicked with the
 * message; a match that has started is finished with `{ refused: message }`.
 */
export class Refusal extends Error {}

/** An awaited request was refused or has failed. */
export class RequestError extends Error {
  constructor(code: string, message?: string, index?: number);
  /** Such as `conflict`, `floor`, `ceiling`, `not_found`, `key_reused`, `timeout`, `busy` or `invalid`. */
  readonly code: string;
  /** The operation of a commit that was refused, from 0. */
  readonly index: number | undefined;
}

/** A player or a team in a game that is rated. */
export interface Side {
  /** A player's rating, or those of a team's members. */
  ratings: number | readonly number[];
  /** Lower is better, and equal ranks are a draw. */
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
  /** Why a transfer was `refused`, such as the message of the target's `Refusal`. */
  reason?: string;
}

/** Why a match ends. The messages and writes of the call for `match.ending` count, but it gets no answers. */
export type EndReason = "finished" | "empty" | "operator" | "failed" | "draining";

export type Signal =
  | { topic: "seat.away" | "seat.back"; seat: Seat }
  | { topic: "operator"; data: unknown }
  /** `slept_ms` comes with the reason `woken`. */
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
  /** Has the next sync read a `manual()` part of the state, such as `"walls"` or `"level.walls"`. */
  touch(name: string): void;
  /**
   * A copy of a row of a map with `history()`, with its smooth fields as the sender of the current input saw them. It is `undefined` if the
   * row did not exist then, or is gone now. A row that was deleted and set again is a new one.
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
   * Calls `method(ctx, ...args)` of the match once, and returns an id for `clearTimeout`. The timer is saved with the fields, so it survives
   * an upgrade and a restart, and its arguments stay the objects that the fields hold. A match with a `save` of its own cannot use it.
   */
  after<K extends TimerMethod<T["match"]>>(ms: number, method: K, ...args: TimerArguments<T["match"], K>): number;
  /** Calls `method(ctx, ...args)` every `ms` without drift, and returns an id for `clearInterval`. It is saved as a timer of `after` is. */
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
   * Begins a commit, which is sent when this call ends and applied once. A match that is restored from a save and plays a part again makes
   * a new commit there. A commit in the call that finishes the match shares the transaction that ends it.
   */
  commit(): MatchCommit;
  /**
   * Begins a commit whose key counts once within the match, also if the match is restored from a save. A known key changes nothing and gets
   * the first results. With `strict`, a known key with other operations is refused with `key_reused`.
   */
  commit(key: string, options?: { strict?: boolean }): MatchCommit;
  /**
   * Asks the queue for so many more players, in place of an earlier request. The signal `invitee.added` announces each, and one who
   * stays away is replaced. They get in also while the match is not joinable.
   */
  openBackfill(seats: number): void;
  /** Withdraws the request of `openBackfill`. Players whose seats are reserved may still come. */
  closeBackfill(): void;
  /** How many watch without a seat. It changes at most every 2 s, and is 0 for a moment after an upgrade or a restore. */
  readonly watchers: number;
  /** Names this moment for those who replay the match. Every viewer sees all marks: at most 500, each of up to 200 bytes. */
  mark(text: string): void;
  /** Keeps the match's recording for so many days after its end, up to the operator's limit, which `Infinity` asks for. */
  keepRecording(days: number): void;
}

/** The names of a class's methods. Without `match` in the match's types, any text. */
type TimerMethod<M> = M extends object
  ? [keyof M] extends [never]
    ? string
    : { [K in keyof M]-?: M[K] extends (...values: never) => void ? K : never }[keyof M] & string
  : string;

/** What a method takes after its context. */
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
 * A collection of durable values. With `ifVersion` a value is changed only if it has that version; with "" only if there is none.
 * Requests happen once and in order, also after `finish`. A database that is away only delays the answer.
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

/** Describes synced state (docs/reference/state.md) and inputs (docs/reference/inputs.md). A page can import the file with the schema too. */
export const t: Types;

/** The value that a schema describes, as match logic has it: `Infer<typeof Car>`. */
export type Infer<S extends Schema> = NonNullable<S["types"]>["value"];

/** The value that a schema describes, as a client has it: read-only, and without what is hidden. */
export type Seen<S extends Schema> = NonNullable<S["types"]>["seen"];

/** The input that a schema describes, as a client sends it: a field with a default may be missing, and collections are those of JSON. */
export type Sent<S extends Schema> = "sent" extends keyof S ? (S extends Sends<infer W> ? W : never) : Infer<S>;

export interface Types {
  /** An object. Properties that it does not name stay on the server. */
  struct<F extends Record<string, Schema>>(fields: F): StructSchema<StructOf<F>, SeenStructOf<F>> & Sends<SentStructOf<F>>;
  /** For `static inputs`: one of these structs, with its name in the field `type`. */
  tagged<F extends Record<string, Schema<object>>>(structs: F): TaggedSchema<F>;
  bool(): ValueSchema<boolean>;
  /** A whole number of 32 bits with a sign. */
  int(): NumberSchema;
  /** One of these texts. The first is the default. */
  enum<const V extends string>(...values: [V, ...V[]] | [readonly V[]]): ValueSchema<NoInfer<V>>;
  /** A number that is sent as a multiple of `step`, such as 1 / 16 or 0.01, up to 2^31 steps from zero. */
  fixed(step: number): NumberSchema;
  /** Radians, sent as one of 2^`bits` directions from 0 to below 2π. `bits` is from 2 to 16. */
  angle(bits: number): NumberSchema;
  /** A number that is sent with 32 bits. `fixed` takes fewer bytes. */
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
  /** Says for each seat what it sees. Clients never get this map. */
  viewers(): Schema<Map<Seat, Viewer>, never>;
  /** A field that stays on the server, with its default or a function that makes one: `t.local(0)`, `t.local(() => new Set<Seat>())`. */
  local<V>(initial: V | (() => V)): Schema<V, never>;
}

export interface Viewer {
  /** The groups whose rows the seat sees, up to 64. `undefined` is skipped. */
  groups?: (string | number | undefined)[];
  /** Where the seat looks from. Default: its own row. */
  x?: number;
  y?: number;
  /** Replaces the radius of each `near`. */
  radius?: number;
  /** The seat sees what this other seat sees. */
  follows?: Seat;
  /** The seat sees everything, also what is hidden. */
  all?: boolean;
}

export interface Schema<V = unknown, S = unknown> {
  /** Carries types for `Infer` and `Seen`, and has no value. */
  readonly types?: { value: V; seen: S };
  /** Carries the type of a client's copy, and has no value. */
  readonly seen?: S;
  /** Makes the default value. */
  create(): V;
}

/** `Hidden` is the schema with a rule. `field` is in the rows or in a struct around them; one in a nested struct is written `"look.team"`. */
export interface Rules<Hidden> {
  /** Only one seat sees it: the key of the `t.bySeat` that it is or is in, or the seat in this `t.int` field. */
  owner(field?: string): Hidden;
  /** Only seats see it that have the value of this field among their `groups` in `t.viewers()`. Without a field, the map's key counts. */
  group(field?: string): Hidden;
  /** Changes are looked for only after `ctx.touch(name)`. For large parts that seldom change. */
  manual(): this;
}

export interface Sends<W> {
  /** Carries the type for `Sent`, and has no value. */
  readonly sent?: { json: W };
}

export interface Defaults<V> {
  /**
   * The value for `create`, for rows that an upgrade extends, for a page whose match lacks the field, and for an input without it. Each gets
   * a copy of its own.
   */
  default(value: V): this & HasDefault;
}

export interface HasDefault {
  /** Is only a type, and has no value. */
  readonly hasDefault: true;
}

/** An input beyond these is dropped. They do not hold for synced state. */
export interface Bounds {
  /** The least number, or the least length. */
  min(least: number): this;
  /** The largest number, or the largest length. Without it a text or bytes have up to 4,096, and a collection up to 1,024. */
  max(most: number): this;
}

export interface ValueSchema<V, S = V> extends Schema<V, S>, Rules<ValueSchema<V, S | undefined>>, Defaults<V> {}

export interface NumberSchema<S = number> extends Schema<number, S>, Rules<NumberSchema<number | undefined>>, Defaults<number>, Bounds {
  /** Clients interpolate it, except over a change of more than `jump`. Steady movement takes fewer bytes. */
  smooth(options?: { jump?: number }): this;
  /** In an input, a `t.float`, `t.fixed` or `t.angle` is rounded to its type, before the page predicts with it. It then takes fewer bytes. */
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
  /** Is only a type, and has no value. */
  readonly isTagged: true;
}

export interface MapSchema<K, V, S>
  extends Schema<Map<K, V>, ReadonlyMap<K, S>>,
    Rules<MapSchema<K, V, S>>,
    Defaults<ReadonlyMap<K, V>>,
    Bounds {
  /** A seat sees the rows within `radius` of its own row, until they are 1.1 times as far. `max` keeps the nearest, with the same margin. */
  near(x: string, y: string, options: { radius: number; max?: number }): this;
  /** Keeps the smooth fields of the last `ms`, up to 2,000, for `ctx.asSeen`. */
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
