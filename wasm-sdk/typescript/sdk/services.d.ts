// The backend of a game, as a script sees it (docs/reference/backend.md, docs/reference/functions.md). Amounts and scores are whole numbers, and times are
// milliseconds since 1970. A request that fails throws a `RequestError`.

import type { Manifest, MatchClass, Random } from "./rookery.d.ts";

/** The exports of a script. It has a match, a backend, or both. */
export interface Script {
  default?: MatchClass<object>;
  /** For a script without a match. Default: the name of its file, or for `match.ts` that of its directory. */
  manifest?: Pick<Manifest, "name" | "version" | "cpuMs">;
  functions?: Functions;
  jobs?: Jobs;
  hooks?: Hooks;
  gates?: Gates;
  leaderboards?: Leaderboards;
  schedules?: Schedules;
}

/** Nothing checks the data of a call: validate what players send. */
type Handlers<C> = Record<string, { handle(ctx: C, data: unknown): unknown }["handle"]>;

/** Players and operators call these: `export const functions = { … } satisfies Functions`. */
export type Functions = Handlers<FunctionContext>;
/** Commits and schedules enqueue these. One that throws is tried again later. */
export type Jobs = Handlers<JobContext>;
/** Inbound HTTP calls these, as the operator has configured it. */
export type Hooks = Handlers<HookContext>;

/** The node asks these first. A gate refuses by throwing a `Refusal` or returning `false`, and also when it fails. */
export interface Gates {
  signIn?(ctx: FunctionContext, data: { method: "guest" | "register" | "login" | "session"; created: boolean }): unknown;
  /** `ctx.player` is undefined for a player who is being created. */
  name?(ctx: CallContext & { readonly player: Identity | undefined }, data: { name: string; of: "player" | "group" }): unknown;
  /** May return `{ text }`, which replaces the line. */
  chat?(ctx: FunctionContext, data: { channel: string; text: string }): unknown;
  /** May return `{ properties }`, which replace those of the client. */
  ticket?(ctx: FunctionContext, data: { queue: string; properties: Record<string, unknown> }): unknown;
  /**
   * Asked before a client gets a new seat in a match of this module. May return `{ data }`, which the match's `join` gets in place of the
   * client's. Players who come back or are transferred skip it.
   */
  join?(ctx: FunctionContext, data: Joining): unknown;
  /**
   * Asked before a client enters a world whose entry zone has this module. May return `{ zone, data }`: the zone that the player enters, and
   * what its `join` gets. Both are optional.
   */
  enter?(ctx: FunctionContext, data: Entering): unknown;
  /**
   * Asked before a client watches a match of this module without a seat. Without this gate nobody may. `true` allows the audience's view
   * and the viewer's own seats. `{ seats: [1, 3] }` and `{ seats: "all" }` allow others too.
   */
  watch?(ctx: FunctionContext, asked: Viewing): unknown;
  /** The same for a replay. With this gate the module's matches are recorded, unless the operator has set `record`. */
  replay?(ctx: FunctionContext, asked: Viewing): unknown;
}

/** The input of the gates `watch` and `replay`. The viewer is `ctx.player`. */
export interface Viewing {
  /** The match's id. It admits to a seat, so keep it out of a refusal. */
  match: string;
  private: boolean;
  /** What the match has set by `ctx.setLabel`. */
  label: Record<string, string>;
  /** False once the match is over. */
  running: boolean;
  /** Its players and bots: the present ones, or for a replay all in the recording. */
  players: { seat: number; player: string; name: string; role: "player" | "bot" }[];
  /** The client's data: any JSON, or none. */
  data?: unknown;
}

/** The input of the gate `join`. */
export interface Joining {
  /** The match's id. */
  match: string;
  /** What the match has set by `ctx.setLabel`. */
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
  /** The board begins anew with each period, in UTC. Default: never. */
  period?: "day" | "week" | "month";
  /** The score of an owner who has none, from which a sum begins. */
  initial?: number;
}

export type Schedules = Record<string, Schedule>;

export interface Schedule {
  /** Minute, hour, day, month and weekday: `"0 3 * * *"`. */
  cron: string;
  /** A name in `jobs`. */
  job: string;
  /** Such as `Europe/Berlin`. Default: UTC. */
  timeZone?: string;
  /** Which due times are made up after an outage. */
  missed?: "all" | "latest" | "none";
  data?: unknown;
}

/** A player's id or other text; `null` is the namespace itself. */
export type Owner = string | null;

/** The requests that matches and functions have in common. */
export interface Services {
  /** A counter's value; 0 if it was never changed. */
  counter(owner: Owner, name: string): Promise<number>;
  counters(owner: Owner): Promise<Record<string, number>>;
  /** A board that is in `export const leaderboards`. */
  leaderboard(name: string): Leaderboard;
  /** A page of a player's friends, blocks or groups, or of a group's members. */
  relations(query: RelationQuery): Promise<{ relations: Relation[]; cursor?: string }>;
  /** Calls an endpoint that the operator has configured. Any status is an answer; `timeout` and `unreachable` are errors. */
  http(endpoint: string, request?: HttpRequest): Promise<HttpAnswer>;
}

/** The API of a function. It reads, and then commits when it returns. If what it read has changed by then, it runs again. */
export interface CallContext extends Services {
  /** In a public `read`, `commit`, `http`, `createMatch` and `resetCode` throw. */
  caller: "player" | "operator" | "job" | "hook" | "gate" | "read";
  /** The key under which this call counts once. */
  key: string | undefined;
  /** Collects the writes. The function's own reads do not see them. */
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
   * Issues a code with which a player sets a new password, once. Whoever has it can take the account, so send it only to the owner, by a
   * webhook. Rejects with `rate_limited` while the player has five valid codes.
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
  /** Counts from 1. */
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

/** Up to 1,000 operations, of which all happen or none. */
export interface Commit {
  /** Changes a counter. A decrease below `floor` (default 0) or an increase above `ceiling` refuses the commit. `reason` is for the ledger. */
  add(owner: Owner, name: string, amount: number, options?: { floor?: number; ceiling?: number; reason?: string }): this;
  /** Writes a value. With `version` the commit is refused unless the value has that version; with "" unless there is none. */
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
  /** Sends a match the signal `operator`. */
  signal(match: string, data?: unknown): this;
  /** Makes the commit count once in the whole namespace under this key, such as the id of a receipt. */
  once(key: string): this;
}

/** A match's commit. Awaited, it throws a `RequestError` if it is refused; otherwise the node logs that. */
export interface MatchCommit extends Commit, Pick<Promise<Committed>, "then" | "catch"> {}

export interface Committed {
  /** For each operation: the `value` after an `add`, the `version` of a `put`, the `score` after a `submit`. */
  results: { value?: number; version?: string; score?: number; group?: string }[];
  /** The key was used before: nothing has changed, and the results are those of the first time. */
  repeat: boolean;
}

export interface BoardPart {
  /** Boards are kept apart for each bucket, such as a league. */
  bucket?: string;
  /** 0 is the current period, and -1 the one before. */
  period?: number;
}

/** A page has 10 entries by default, and 100 at most. */
export interface Leaderboard {
  top(options?: BoardPart & { limit?: number; cursor?: string }): Promise<BoardPage>;
  around(owner: string, options?: BoardPart & { limit?: number }): Promise<BoardPage>;
  /** Ranks count within these owners. */
  among(owners: readonly string[], options?: BoardPart & { limit?: number }): Promise<BoardPage>;
  /** Ranks count within the player and their friends. */
  friendsOf(playerId: string, options?: BoardPart & { limit?: number }): Promise<BoardPage>;
  /** For each owner the score, or else the board's `initial`, or else `null`. */
  scores(owners: readonly string[], options?: BoardPart): Promise<(number | null)[]>;
}

export interface BoardPage {
  entries: BoardEntry[];
  /** The period's bounds. */
  from?: number;
  until?: number;
  cursor?: string;
}

export interface BoardEntry {
  owner: string;
  /** Set if the owner is a player. */
  name?: string;
  score: number;
  /** Counts from 1. */
  rank: number;
  /** The rank is an estimate, as those beyond 10,000 are. */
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
  /** Appended to the endpoint's URL. */
  path?: string;
  headers?: Record<string, string>;
  body?: string;
  /** Sent as the body, with its content type. */
  json?: unknown;
}

export interface HttpAnswer {
  status: number;
  headers: Record<string, string>;
  body: string;
}
