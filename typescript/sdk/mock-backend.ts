// Runs a script's functions without a node, on a backend in memory that its matches can share.

import { Awaited } from "./awaited.ts";
import { CODECS } from "./codec.ts";
import { Operations } from "./commit.ts";
import { CALLED, type Declarations, declarationsOf } from "./declarations.ts";
import { engine } from "./host.ts";
import { type Call, Invocation } from "./invocation.ts";
import type { Fields } from "./mock-rows.ts";
import { answerOf, type MockEndpoint, MockStore } from "./mock-store.ts";
import { type Asked, Recorder } from "./recorder.ts";
import { Refusal } from "./refusal.ts";
import { RequestError } from "./request-error.ts";
import { Requests } from "./requests.ts";
import type { BoardEntry, BoardPart, Commit, Committed, Gates, Owner, Relation, RelationQuery, Script } from "./rookery.d.ts";

export interface MockBackendOptions {
  /** The backend of another module, whose values, counters and boards this one shares. */
  namespace?: MockBackend<Script>;
  seed?: number;
  /** When the test begins. */
  unixMs?: number;
}

export interface CallOptions {
  /** A player's id, which is also their name. Without it an operator calls. */
  player?: string;
  /** A repeat with the same key counts once, and gets the first answer. */
  key?: string;
  /** For a hook. */
  headers?: Record<string, string>;
  /** Runs once, after the function has read and before it commits: for a conflict, change what it has read. */
  meanwhile?: () => void;
}

type Field<S, K extends string> = K extends keyof S ? S[K] : unknown;
type Named<S extends Script> = Field<S, "functions"> & Field<S, "jobs"> & Field<S, "hooks">;
type AnswerOf<F> = F extends (...values: never[]) => infer R ? globalThis.Awaited<R> : unknown;

interface Job {
  name: string;
  data: unknown;
  due: number;
  module: MockBackend<Script>;
}

/** The requests whose answers must still hold when a function commits. */
const GUARDED = ["get", "counter", "counters", "scores"];

/** The backend of a script: `new MockBackend(script)` after `import * as script`. What a function throws or refuses is thrown to the test. */
export class MockBackend<S extends Script = Script> {
  /** @internal */
  readonly store: MockStore;
  /** @internal */
  readonly declared: Declarations;
  /** Draws random numbers and keeps the log. */
  readonly #node: Recorder;
  /** Keeps the keys of its calls apart from those of other modules. */
  readonly #number: number;

  constructor(script: S, { namespace, seed = 1, unixMs = Date.UTC(2030, 0) }: MockBackendOptions = {}) {
    if (typeof script !== "object") throw new TypeError('MockBackend takes all exports of a script: import * as script from "./match.ts"');
    this.declared = declarationsOf(script) ?? {};
    this.store = namespace?.store ?? new MockStore();
    this.#number = this.store.rows.next();
    if (!namespace) this.store.rows.nowMs = unixMs;
    for (const [name, rules] of Object.entries(this.declared.leaderboards ?? {})) this.store.rows.set(["boards"], name, rules);
    this.#node = new Recorder(CODECS.json, { maxPlayers: 0, maxSpectators: 0 }, BigInt(seed), 0);
  }

  /** Calls a function, a job or a hook, and returns its answer. A floor, a ceiling or a version that refuses its commit is a `Refusal`. */
  call<K extends string & keyof Named<S>>(name: K, data?: unknown, options: CallOptions = {}): AnswerOf<Named<S>[K]> {
    const kinds = options.player === undefined ? (["function", "job", "hook"] as const) : (["function"] as const);
    const kind = kinds.find((kind) => Object.hasOwn(this.declared[CALLED[kind]] ?? {}, name));
    if (!kind) throw new Error(`the script has no function ${name}${options.player === undefined ? "" : " that players may call"}`);
    const caller = options.player !== undefined ? "player" : kind === "hook" && options.headers ? "hook" : "operator";
    const own = kind === "job" ? { attempt: 1, due: this.unixMs } : kind === "hook" ? { headers: options.headers ?? {} } : {};
    return this.#call({ kind, name, data, caller, ...own }, options) as AnswerOf<Named<S>[K]>;
  }

  /** Asks a gate as the node does, and returns what it has changed. */
  gate<K extends keyof Gates>(name: K, data: Parameters<Required<Gates>[K]>[1], options: Pick<CallOptions, "player"> = {}): unknown {
    if (!this.declared.gates?.[name]) throw new Error(`the script has no gate ${name}`);
    const answer = this.#call({ kind: "gate", name, data, caller: "gate" }, options);
    if (answer === false) throw new Refusal(`the gate ${name} has returned false`);
    return answer;
  }

  /** Lets time pass, and runs each job at its moment. Schedules do not fire: `call` their jobs. */
  advance(ms: number): void {
    const { rows } = this.store;
    const untilMs = rows.nowMs + ms;
    for (;;) {
      const [next] = rows.entries<Job>(["jobs"]).sort(([, one], [, other]) => one.due - other.due);
      rows.nowMs = Math.max(rows.nowMs, Math.min(next?.[1].due ?? untilMs, untilMs));
      if (!next || next[1].due > untilMs) return;
      const [key, { name, data, due, module }] = next;
      rows.set(["jobs"], key, undefined);
      module.#call({ kind: "job", name, data, caller: "job", attempt: 1, due }, {});
    }
  }

  /** Commits from outside, as to fill a purse: `backend.commit((commit) => commit.add("ana", "gold", 50))`. */
  commit(write: (commit: Commit) => unknown): Committed["results"] {
    const operations = new Operations(new Requests(this.#node, new Awaited(Math.random), this.declared));
    write(operations);
    const { ops = [] } = JSON.parse(`{"op":"commit"${operations.close("the commit was made")}}`);
    const { results } = this.store.commit([], ops, this);
    this.store.signal();
    return results;
  }

  setContent(collection: string, key: string, value: unknown): void {
    const { rows } = this.store;
    rows.set(["content", collection], key, { data: JSON.stringify(value), version: String(rows.next()) });
  }

  /** Has `ctx.http` for this endpoint answered by a function. */
  endpoint(name: string, serve: MockEndpoint): void {
    this.store.endpoints.set(name, serve);
  }

  counter(owner: Owner, name: string): number {
    return this.#read({ op: "counter", owner, name });
  }

  /** `undefined` if there is none. */
  value(owner: Owner, collection: string, key: string): unknown {
    return this.#read<Fields | null>({ op: "get", owner, collection, key })?.value;
  }

  /** The first 100 entries of a board. */
  top(board: string, part: BoardPart = {}): BoardEntry[] {
    return this.#read<Fields>({ op: "leaderboard", view: "top", board, limit: 100, ...part }).entries;
  }

  relations(query: RelationQuery): Relation[] {
    return this.#read<Fields>({ op: "relations", ...query }).relations;
  }

  /** Each change of an owner's counters, with the value after it. */
  ledger(owner: Owner): { name: string; amount: number; value: number; reason?: string }[] {
    return this.store.rows.values(["ledger", owner]);
  }

  notifications(player: string): { kind: string; data?: unknown }[] {
    return this.store.rows.values(["notifications", player]);
  }

  /** The jobs that have not run yet. */
  get jobs(): { name: string; data?: unknown; due: number }[] {
    return this.store.rows.values<Job>(["jobs"]).map(({ name, data, due }) => ({ name, data, due }));
  }

  get webhooks(): { endpoint: string; type: string; data?: unknown; path?: string }[] {
    return this.store.rows.values(["webhooks"]);
  }

  /** All signals. A `MockHost` on this backend gets those for its `id`. */
  get signals(): { match: string; data?: unknown }[] {
    return this.store.rows.values(["signals"]);
  }

  /** The matches that functions have created. None of them runs. */
  get created(): { match: string; module?: string; params?: unknown; name?: string; private?: boolean }[] {
    return this.store.rows.values(["created"]);
  }

  /** How often a function ran again, since what it had read was changed. */
  get conflicts(): number {
    return this.store.conflicts;
  }

  get unixMs(): number {
    return this.store.rows.nowMs;
  }

  /** What the functions have logged. */
  get lines(): readonly string[] {
    return this.#node.lines;
  }

  #read<V>(request: Fields): V {
    return this.store.read(request) as V;
  }

  #call(call: Call, { player, key, meanwhile }: CallOptions): unknown {
    const { store } = this;
    const json = JSON.stringify({ ...call, key, player: player === undefined ? undefined : { id: player, name: player } });
    const keys = key === undefined ? [] : [JSON.stringify(["call", this.#number, call.name, player, key])];
    const made = new Map<string, string>();
    let receipt = store.receipt(keys);
    for (let interlude = meanwhile; !receipt; interlude = undefined) {
      const { last, seen } = this.#run(json, made);
      interlude?.();
      const { ops = [], once, data, reason } = last;
      const all = once === undefined ? keys : [...keys, JSON.stringify(["once", once])];
      receipt = store.receipt(all);
      if (receipt) break;
      if (ops.length > 0 && seen.some(([request, answer]) => answerOf(() => store.read(request)) !== answer)) store.conflicts += 1;
      else receipt = asRefusal(() => store.commit(all, ops, this, { data, reason }));
    }
    store.signal();
    if (receipt.reason !== undefined) throw new Refusal(receipt.reason);
    return structuredClone(receipt.data);
  }

  /** Returns the request that has ended the run, and what it has read. `made` has the answers that later runs get again. */
  #run(json: string, made: Map<string, string>): { last: Fields; seen: [request: Fields, answer: string][] } {
    const node = this.#node;
    const awaited = new Awaited(() => node.unit());
    const invocation = new Invocation(node, awaited, this.declared);
    const seen: [Fields, string][] = [];
    node.asked.length = 0;
    node.nowMs = this.unixMs;
    engine.setClock(this.unixMs);
    invocation.begin(json);
    for (;;) {
      engine.settle();
      invocation.settled();
      const last = node.asked.find(({ fields: { op } }) => op === "return" || op === "refuse");
      if (last) return { last: last.fields, seen };
      const { request: number, fields: request } = node.asked.shift() as Asked;
      const text = JSON.stringify(request);
      const answer = made.get(text) ?? answerOf(() => (request.op === "create_match" ? this.#create(request) : this.store.read(request)));
      if (request.op === "create_match" || request.op === "http") made.set(text, answer);
      if (GUARDED.includes(request.op)) seen.push([request, answer]);
      awaited.answer(number as number, [["", answer, ""]]);
    }
  }

  #create({ op: _, ...fields }: Fields): { match: string } {
    const match = `created-${this.created.length + 1}`;
    this.store.rows.append(["created"], { match, ...fields });
    return { match };
  }
}

function asRefusal<R>(commit: () => R): R {
  try {
    return commit();
  } catch (error) {
    throw error instanceof RequestError && !["invalid", "not_found"].includes(error.code) ? new Refusal(error.message) : error;
  }
}
