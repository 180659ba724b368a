// The types of a game's backend, as a script uses it (docs/reference/backend.md, docs/reference/functions.md). Amounts and scores are
// whole numbers, and times are milliseconds since 1970. A request that fails throws a `RequestError`.

import type { Manifest, MatchClass, Random } from "./rookery.d.ts";

/** The exports of a script. It has a match, a backend, or both. */
export interface Script {
  default?: MatchClass<object>;
  /** The manifest of a script with no match class. Without it, the module is named after the file, or for `match.ts` its directory. */
  manifest?: Pick<Manifest, "name" | "version" | "cpuMs" | "readable">;
  functions?: Functions;
  jobs?: Jobs;
  hooks?: Hooks;
  gates?: Gates;
  leaderboards?: Leaderboards;
  schedules?: Schedules;
}

/** Handlers by name. Each takes a context of type `C` and the call's data. Nothing checks that data, so validate what players send. */
type Handlers<C> = Record<string, { handle(ctx: C, data: unknown): unknown }["handle"]>;

/** The backend functions that players and operators can call: `export const functions = { … } satisfies Functions`. */
export type Functions = Handlers<FunctionContext>;
/** The background jobs that commits and schedules can enqueue. A job that throws is retried later. */
export type Jobs = Handlers<JobContext>;
/** The handlers of inbound HTTP requests, which reach them as the operator has configured. */
export type Hooks = Handlers<HookContext>;

/**
 * The functions that the node calls to approve a player's action, such as a sign-in or a join. A gate refuses by throwing a `Refusal` or
 * returning `false`. A gate that fails also refuses.
 */
export interface Gates {
  signIn?(ctx: FunctionContext, data: { method: "guest" | "register" | "login" | "session"; created: boolean }): unknown;
  /** Approves the name of a player or a group. `ctx.player` is undefined for a player who is being created. */
  name?(ctx: CallContext & { readonly player: Identity | undefined }, data: { name: string; of: "player" | "group" }): unknown;
  /** Approves a chat message. May return `{ text }`, which replaces the message's text. */
  chat?(ctx: FunctionContext, data: { channel: string; text: string }): unknown;
  /** Approves a matchmaking ticket. May return `{ properties }`, which replace those that the client gave. */
  ticket?(ctx: FunctionContext, data: { queue: string; properties: Record<string, unknown> }): unknown;
  /**
   * Called before a client gets a new seat in a match of this module. May return `{ data }`, which the match's `join` gets in place of the
   * client's data. Players who come back or are transferred skip this gate.
   */
  join?(ctx: FunctionContext, data: Joining): unknown;
  /**
   * Called before a client enters a world whose entry zone runs this module. May return `{ zone, data }`: the zone that the player enters,
   * and the data for that zone's `join`. Both are optional.
   */
  enter?(ctx: FunctionContext, data: Entering): unknown;
  /**
   * Called before a client watches a match of this module without a seat. Without this gate, nobody may watch. Return `true` to allow the
   * audience's view and those of the viewer's own seats. `{ seats: [1, 3] }` or `{ seats: "all" }` also allows other seats.
   */
  watch?(ctx: FunctionContext, asked: Viewing): unknown;
  /**
   * Called before a client watches a replay of a match of this module. It returns the same values as the gate `watch`. If this gate
   * exists, the module's matches are recorded, unless the operator has set `record`.
   */
  replay?(ctx: FunctionContext, asked: Viewing): unknown;
}

/** The input of the gates `watch` and `replay`. The viewer is `ctx.player`. */
export interface Viewing {
  /** The match's id. Whoever knows it can ask for a seat, so do not put it in a refusal's message. */
  match: string;
  private: boolean;
  /** The label that the match has set with `ctx.setLabel`. */
  label: Record<string, string>;
  /** False once the match is over. */
  running: boolean;
  /** The match's players and bots: the current ones, or for a replay all those in the recording. */
  players: { seat: number; player: string; name: string; role: "player" | "bot" }[];
  /** The client's data: any JSON, or none. */
  data?: unknown;
}

/** The input of the gate `join`. */
export interface Joining {
  /** The match's id. */
  match: string;
  /** The label that the match has set with `ctx.setLabel`. */
  label: Record<string, string>;
  role: "player" | "spectator";
  /** The client's data: any JSON, or none. With the codec binary it is text in base64, and so is the `data` that the gate returns. */
  data?: unknown;
}

/** The input of the gate `enter`. The player is `ctx.player`. */
export interface Entering {
  /** The world's name. */
  world: string;
  /** The zone that the client has asked for, if any. */
  zone?: string;
  /** The client's data: any JSON, or none. */
  data?: unknown;
}

export type Leaderboards = Record<string, BoardRules>;

export interface BoardRules {
  /** Which of an owner's scores counts. Default: best. */
  keep?: "best" | "latest" | "sum";
  /** Which scores are better. Default: high. */
  order?: "high" | "low";
  /** How often the leaderboard starts over, with periods in UTC. Default: never. */
  period?: "day" | "week" | "month";
  /** The score of an owner who has none yet. With `keep: "sum"`, the sum starts from it. */
  initial?: number;
}

export type Schedules = Record<string, Schedule>;

export interface Schedule {
  /** When the job runs, as a cron expression of minute, hour, day, month and weekday: `"0 3 * * *"`. */
  cron: string;
  /** The name of the job to run, from `export const jobs`. */
  job: string;
  /** The time zone of `cron`, such as `Europe/Berlin`. Default: UTC. */
  timeZone?: string;
  /** Which of the runs that were missed during an outage are caught up afterwards. */
  missed?: "all" | "latest" | "none";
  data?: unknown;
}

/** The owner of a counter or a stored value: a player's id or any other string, or `null` for the namespace itself. */
export type Owner = string | null;

/** The backend requests that both matches and functions can make. */
export interface Services {
  /** A counter's value; 0 if it was never changed. */
  counter(owner: Owner, name: string): Promise<number>;
  counters(owner: Owner): Promise<Record<string, number>>;
  /** Returns a leaderboard that is declared in `export const leaderboards`. */
  leaderboard(name: string): Leaderboard;
  /** A page of a player's friends, blocks or groups, or of a group's members. */
  relations(query: RelationQuery): Promise<{ relations: Relation[]; cursor?: string }>;
  /**
   * Sends an HTTP request to an endpoint that the operator has configured. It resolves for any HTTP status, and rejects with errors such
   * as `timeout` and `unreachable`.
   */
  http(endpoint: string, request?: HttpRequest): Promise<HttpAnswer>;
}

/** A backend function's API. A function reads first, and its writes commit when it returns. If what it read has changed, it reruns. */
export interface CallContext extends Services {
  /** Who made the call. For a public read (`"read"`), `commit`, `http`, `createMatch` and `resetCode` throw. */
  caller: "player" | "operator" | "job" | "hook" | "gate" | "read";
  /** The call's idempotency key, if it has one. Calls with the same key are applied once. */
  key: string | undefined;
  /** Collects the function's writes, which are committed when it returns. The function's own reads do not see them. */
  readonly commit: Commit;
  /** Milliseconds since 1970, as `Date.now()`. The value is constant within a run. */
  readonly unixMs: number;
  readonly random: Random;
  /** Durable values of the namespace. */
  storage(collection: string): Values;
  /** Durable values of the namespace for one player. */
  storageOf(playerId: string, collection: string): Values;
  /** Reads a value of the shared content that operators write. */
  content<V = unknown>(collection: string, key: string): Promise<Stored<V> | null>;
  /** Creates a match, by default of this module. */
  createMatch(options?: { module?: string; params?: unknown; name?: string; private?: boolean }): Promise<{ match: string }>;
  /**
   * Issues a single-use code with which a player can set a new password. Whoever has the code can take over the account, so send it only
   * to the account's owner, through a webhook. Rejects with `rate_limited` while the player has five valid codes.
   */
  resetCode(playerId: string): Promise<{ code: string; expires_at: number }>;
}

export interface Identity {
  id: string;
  name: string;
}

export interface FunctionContext extends CallContext {
  /** The caller. It is `undefined` in a public read, and if an operator calls without naming a player. */
  readonly player: Identity;
}

export interface JobContext extends CallContext {
  /** The number of this attempt to run the job, counted from 1. */
  readonly attempt: number;
  /** When the job was due. */
  readonly due: number;
}

export interface HookContext extends CallContext {
  /** The request's headers, with names in lower case. */
  readonly headers: Record<string, string>;
  /** The request's body as it was sent, with all digits of large integers. */
  readonly body: string;
}

/** A value. `version` changes with every write. */
export interface Stored<V = unknown> {
  value: V;
  version: string;
}

export interface StoredPage<V = unknown> {
  entries: (Stored<V> & { key: string })[];
  /** Set when values remain. Pass it to the next `list`. */
  cursor?: string;
}

/** Reads a collection of durable values. Nothing checks that a value is a `V`. */
export interface Values {
  get<V = unknown>(key: string): Promise<Stored<V> | null>;
  /** Values in key order: 100 by default, and 1,000 at most. */
  list<V = unknown>(options?: { prefix?: string; limit?: number; cursor?: string }): Promise<StoredPage<V>>;
}

/** A transaction of up to 1,000 operations, of which either all are applied or none. */
export interface Commit {
  /**
   * Adds `amount` to a counter. The commit is refused if a decrease ends below `floor` (default 0), or an increase above `ceiling`.
   * `reason` is recorded in the counter's ledger.
   */
  add(owner: Owner, name: string, amount: number, options?: { floor?: number; ceiling?: number; reason?: string }): this;
  /** Writes a value. With `version`, the commit is refused unless the stored value has that version, or for "" does not exist yet. */
  put(owner: Owner, collection: string, key: string, value: unknown, options?: { version?: string }): this;
  delete(owner: Owner, collection: string, key: string, options?: { version?: string }): this;
  /** Submits a score to a board that is in `export const leaderboards`. */
  submit(board: string, owner: string, score: number, options?: { bucket?: string; data?: unknown }): this;
  /** Sends a notification, which waits for a player who is offline. */
  notify(playerId: string, kind: string, data?: unknown): this;
  /** Makes or removes a friendship, a block or a membership. With a `name` in place of a `group` the player founds that group. */
  relate(change: RelationChange): this;
  /** Enqueues a function that is in `export const jobs`. */
  job(name: string, data?: unknown, options?: { afterMs?: number }): this;
  /** Enqueues a signed request to an endpoint that the operator has configured. It is delivered at least once. */
  webhook(endpoint: string, type: string, data?: unknown, options?: { path?: string }): this;
  /** Sends the signal `operator` to a match. */
  signal(match: string, data?: unknown): this;
  /**
   * Sets an idempotency key, such as the id of a receipt. In the whole namespace, only one commit with this key is ever applied. A repeat
   * gets the first answer, and anything else under the key is refused. With `forMs`, up to 366 days, the key is free again after that time.
   */
  once(key: string, options?: { forMs?: number }): this;
}

/** A commit made by a match. If it is refused, awaiting it throws a `RequestError`. If nothing awaits it, the node logs the refusal. */
export interface MatchCommit extends Commit, Pick<Promise<Committed>, "then" | "catch"> {}

export interface Committed {
  /** For each operation: the `value` after an `add`, the `version` of a `put`, the `score` after a `submit`. */
  results: { value?: number; version?: string; score?: number; group?: string }[];
  /** True if the commit's key was used before. Nothing has changed then, and the results are those of the first commit. */
  repeat: boolean;
}

export interface BoardPart {
  /** Selects a separate ranking within the leaderboard, such as a league. */
  bucket?: string;
  /** Selects the leaderboard's period: 0 is the current one, and -1 the one before. */
  period?: number;
}

/** Reads a leaderboard. A page of results has 10 entries by default, and 100 at most. */
export interface Leaderboard {
  top(options?: BoardPart & { limit?: number; cursor?: string }): Promise<BoardPage>;
  around(owner: string, options?: BoardPart & { limit?: number }): Promise<BoardPage>;
  /** Returns the entries of these owners, ranked among themselves. */
  among(owners: readonly string[], options?: BoardPart & { limit?: number }): Promise<BoardPage>;
  /** Returns the entries of the player and their friends, ranked among themselves. */
  friendsOf(playerId: string, options?: BoardPart & { limit?: number }): Promise<BoardPage>;
  /** Returns each owner's score. An owner without one gets the board's `initial`, or else `null`. */
  scores(owners: readonly string[], options?: BoardPart): Promise<(number | null)[]>;
}

export interface BoardPage {
  entries: BoardEntry[];
  /** `from` and `until` are the start and the end of the leaderboard's period. */
  from?: number;
  until?: number;
  cursor?: string;
}

export interface BoardEntry {
  owner: string;
  /** The owner's name, if the owner is a player. */
  name?: string;
  score: number;
  /** The entry's rank, counted from 1. */
  rank: number;
  /** True if the rank is an estimate, as ranks beyond 10,000 are. */
  estimated?: boolean;
  at: number;
  data?: unknown;
}

export type GroupRole = "owner" | "admin" | "member";

export type RelationQuery = { limit?: number; cursor?: string } & (
  | { kind: Relation["kind"]; player: string }
  | { kind: "member"; group: string; player?: string }
);

export interface Relation {
  kind: "friend" | "block" | "member";
  /** For friends and blocks, the other player. */
  player: string;
  name?: string;
  group?: string;
  group_name?: string;
  state: "active" | "invited" | "asked" | "none";
  role?: GroupRole;
  at: number;
}

export type RelationChange = { player: string; remove?: boolean } & (
  | { kind: "friend" | "block"; other: string }
  | { kind: "member"; group: string; role?: GroupRole }
  | { kind: "member"; name: string; open?: boolean; maxMembers?: number }
);

export interface HttpRequest {
  method?: string;
  /** A path to append to the endpoint's URL. */
  path?: string;
  headers?: Record<string, string>;
  body?: string;
  /** A value to send as the JSON body, with the content type set to match. */
  json?: unknown;
}

export interface HttpAnswer {
  status: number;
  headers: Record<string, string>;
  body: string;
}
