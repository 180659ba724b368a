// Runs a script's functions without a node, on a backend in memory that its matches can share.

import { Awaited } from "./awaited.ts";
import { inSnakeCase } from "./backend.ts";
import { CODECS } from "./codec.ts";
import { Operations } from "./commit.ts";
import { CALLED, type Declarations, declarationsOf } from "./declarations.ts";
import { engine } from "./host.ts";
import { type Call, Invocation } from "./invocation.ts";
import { fromJson } from "./json.ts";
import { answerOf, type MockEndpoint, MockStore, next } from "./mock-store.ts";
import { type Asked, type Fields, Recorder } from "./recorder.ts";
import { Refusal } from "./refusal.ts";
import { Requests } from "./requests.ts";
import type { BoardEntry, BoardPart, Commit, Committed, Gates, Owner, Relation, RelationQuery, Script } from "./rookery.d.ts";

export interface MockBackendOptions {
  /** The backend of another module, whose values, counters and boards this one shares. */
  namespace?: MockBackend<Script>;
  seed?: number;
  /** The time at which the mock backend's clock starts, in milliseconds since 1970. */
  unixMs?: number;
}

export interface CallOptions {
  /** The id of the calling player, which is also their name. Without it, the caller is an operator. */
  player?: string;
  /** An idempotency key. A repeated call with the same key is applied once, and gets the first answer. */
  key?: string;
  /** The HTTP headers of the request, when a hook is called. */
  headers?: Record<string, string>;
  /** The HTTP body of the request when a hook is called, which replaces the data. Default: the data as JSON. */
  body?: string;
  /** Runs once, after the function's reads and before its commit. To provoke a conflict, change here what the function has read. */
  meanwhile?: () => void;
}

type Field<S, K extends string> = K extends keyof S ? S[K] : unknown;
type Named<S extends Script> = Field<S, "functions"> & Field<S, "jobs"> & Field<S, "hooks">;
type AnswerOf<F> = F extends (...values: never[]) => infer R ? globalThis.Awaited<R> : unknown;

interface Job {
  module: string;
  name: string;
  /** The job's data, as JSON. */
  data: string;
  due_ms: number;
}

/** The first answer under an idempotency key: a function's result as JSON, or its refusal's reason. A match's key has neither. */
interface Receipt {
  data?: string;
  refused?: string;
}

/**
 * An in-memory backend for testing a script: `new MockBackend(script)` after `import * as script`. A function's exceptions and refusals
 * are thrown to the test.
 */
export class MockBackend<S extends Script = Script> {
  /** @internal */
  readonly store: MockStore;
  /** @internal */
  readonly declared: Declarations;
  /** The mock host on which functions run. It generates their random numbers and keeps their log. */
  readonly #node: Recorder;
  /** @internal Keeps its jobs and the keys of its calls apart from those of other modules. */
  readonly module = String(next());

  constructor(script: S, { namespace, seed = 1, unixMs = Date.UTC(2030, 0) }: MockBackendOptions = {}) {
    if (typeof script !== "object") throw new TypeError('MockBackend takes all exports of a script: import * as script from "./match.ts"');
    this.declared = declarationsOf(script) ?? {};
    this.store = namespace?.store ?? new MockStore(unixMs);
    const { leaderboards = {}, schedules = {}, jobs = {} } = this.declared;
    for (const board of Object.entries(leaderboards)) this.#order({ board });
    for (const [name, one] of Object.entries(schedules)) this.#order({ schedule: [name, inSnakeCase(one as object), Object.keys(jobs)] });
    this.store.modules.set(this.module, (name, data, due) => this.#call({ kind: "job", name, data, caller: "job", attempt: 1, due }, {}));
    this.#node = new Recorder(CODECS.json, { maxPlayers: 0, maxSpectators: 0 }, BigInt(seed), 0);
  }

  /**
   * Calls a function, a job or a hook, and returns its answer. Throws a `Refusal` if its commit violates a floor, a ceiling or a version
   * condition. Once a job has been called here, its schedules no longer fire.
   */
  call<K extends string & keyof Named<S>>(name: K, data?: unknown, options: CallOptions = {}): AnswerOf<Named<S>[K]> {
    const kinds = options.player === undefined ? (["function", "job", "hook"] as const) : (["function"] as const);
    const kind = kinds.find((kind) => Object.hasOwn(this.declared[CALLED[kind]] ?? {}, name));
    if (!kind) throw new Error(`the script has no function ${name}${options.player === undefined ? "" : " that players may call"}`);
    if (kind === "job") this.#order({ hold: name });
    const isRequest = kind === "hook" && (options.headers !== undefined || options.body !== undefined);
    const caller = options.player !== undefined ? "player" : isRequest ? "hook" : "operator";
    const request = kind === "hook" && { headers: options.headers ?? {}, body: options.body ?? JSON.stringify(data) ?? "" };
    const own = kind === "job" ? { attempt: 1, due: this.unixMs } : request || {};
    return this.#call({ kind, name, data, caller, ...own }, options) as AnswerOf<Named<S>[K]>;
  }

  /** Calls a function as a public read does: without a player, and with the fields of a query as texts. Nothing is cached. */
  read<K extends string & keyof Field<S, "functions">>(name: K, query: Record<string, string> = {}): AnswerOf<Field<S, "functions">[K]> {
    if (!Object.hasOwn(this.declared.functions ?? {}, name)) throw new Error(`the script has no function ${name}`);
    const data = Object.fromEntries(Object.entries(query).map(([field, value]) => [field, String(value)]));
    return this.#call({ kind: "function", name, data, caller: "read" }, {}) as AnswerOf<Field<S, "functions">[K]>;
  }

  /** Calls a gate as the node does, and returns the changes that the gate returned. Throws a `Refusal` if the gate refuses. */
  gate<K extends keyof Gates>(name: K, data: Parameters<Required<Gates>[K]>[1], options: Pick<CallOptions, "player"> = {}): unknown {
    if (!this.declared.gates?.[name]) throw new Error(`the script has no gate ${name}`);
    const answer = this.#call({ kind: "gate", name, data, caller: "gate" }, options);
    if (answer === false) throw new Refusal(`the gate ${name} has returned false`);
    return answer;
  }

  /** Advances the clock: schedules fire, and each job runs when due. A job's exception is thrown to the test, without a retry. */
  advance(ms: number): void {
    const { store } = this;
    const untilMs = Math.min(store.nowMs + Math.max(ms, 0), Number.MAX_SAFE_INTEGER);
    for (;;) {
      const job = this.#order<Job | null>({ nextJob: Math.floor(untilMs) });
      store.nowMs = Math.max(store.nowMs, job?.due_ms ?? untilMs);
      if (!job) return;
      store.modules.get(job.module)?.(job.name, JSON.parse(job.data), job.due_ms);
    }
  }

  /** Keeps this script's schedules from firing. */
  holdSchedules(): void {
    this.#order({ hold: null });
  }

  /** Makes a commit directly from the test, such as giving a player gold: `backend.commit((commit) => commit.add("ana", "gold", 50))`. */
  commit(write: (commit: Commit) => unknown): Committed["results"] {
    const operations = new Operations(new Requests(this.#node, new Awaited(Math.random), this.declared));
    write(operations);
    const request = JSON.parse(`{"op":"commit","key":"${next()}"${operations.close("the commit was made") || ',"ops":[]'}}`);
    const { results } = this.store.commit(this.module, "", request);
    this.store.signal();
    return results;
  }

  setContent(collection: string, key: string, value: unknown): void {
    this.#order({ content: [collection, key, JSON.stringify(value)] });
  }

  /** Mocks an HTTP endpoint: `serve` answers the `ctx.http` requests to the endpoint `name`. */
  endpoint(name: string, serve: MockEndpoint): void {
    this.store.endpoints.set(name, serve);
  }

  counter(owner: Owner, name: string): number {
    return this.store.read({ op: "counter", owner, name });
  }

  /** Returns a stored value, or `undefined` if there is none. */
  value(owner: Owner, collection: string, key: string): unknown {
    return this.store.read<Fields | null>({ op: "get", owner, collection, key })?.value;
  }

  /** The first 100 entries of a board. */
  top(board: string, part: BoardPart = {}): BoardEntry[] {
    return this.store.read<Fields>({ op: "leaderboard", view: "top", board, limit: 100, ...part }).entries;
  }

  relations(query: RelationQuery): Relation[] {
    return this.store.read<Fields>({ op: "relations", ...query }).relations;
  }

  /** Each change of an owner's counters, with the value after it. */
  ledger(owner: Owner): { name: string; amount: number; value: number; reason?: string }[] {
    const lines = this.#order<[string, number, number, string | null][]>({ ledger: owner });
    return lines.map(([name, amount, value, reason]) => ({ name, amount, value, reason: reason ?? undefined }));
  }

  notifications(player: string): { kind: string; data?: unknown }[] {
    const all = this.store.applied<Fields>("notify");
    return all.filter((one) => one.player === player).map(({ kind, data }) => ({ kind, data }));
  }

  /** The jobs that have not run yet, the next one first. */
  get jobs(): { name: string; data?: unknown; due: number }[] {
    return this.#order<Job[]>({ jobs: null }).map(({ name, data, due_ms }) => ({ name, data: JSON.parse(data) ?? undefined, due: due_ms }));
  }

  get webhooks(): { endpoint: string; type: string; data?: unknown; path?: string }[] {
    return this.store.applied("webhook");
  }

  /** The signals that all commits so far have sent to matches. A `MockHost` on this backend receives those addressed to its `id`. */
  get signals(): { match: string; data?: unknown }[] {
    return this.store.applied("signal");
  }

  /** The matches that functions have created. None of them runs. */
  get created(): { match: string; module?: string; params?: unknown; name?: string; private?: boolean }[] {
    return [...this.store.created];
  }

  /** How many times a function was retried, because data that it had read was changed before its commit. */
  get conflicts(): number {
    return this.store.conflicts;
  }

  get unixMs(): number {
    return this.store.nowMs;
  }

  /** What the functions have logged. */
  get lines(): readonly string[] {
    return this.#node.lines;
  }

  #order<V>(order: Fields): V {
    return this.store.order(order, this.module);
  }

  #call(call: Call, { player, key, meanwhile }: CallOptions): unknown {
    const { store } = this;
    const json = jsonOf({ ...call, key, player: player === undefined ? undefined : { id: player, name: player } });
    const scoped = {
      caller: call.caller,
      function: `${this.module}.${call.name}`,
      player,
      key,
      data: call.body ?? JSON.stringify(call.data) ?? "null",
    };
    const made = new Map<string, string>();
    let receipt = this.#order<Receipt | null>({ receipt: scoped });
    try {
      for (let interlude = meanwhile; !receipt; interlude = undefined) {
        const run = next();
        const last = this.#run(run, json, made, call.caller);
        interlude?.();
        // In an array, an answer that is undefined stays apart from null.
        const wrapped = last.op === "return" ? { ...last, data: "data" in last ? [last.data] : [] } : last;
        const ended = this.#order<[Receipt, isApplied: boolean] | null>({ end: [run, JSON.stringify(wrapped), scoped] });
        if (!ended) store.conflicts += 1;
        else if (ended[1]) store.note(last.ops ?? []);
        receipt = ended?.[0] ?? null;
      }
    } catch (error) {
      this.#order({ fail: scoped });
      throw error;
    }
    store.signal();
    if (receipt.refused !== undefined) throw new Refusal(receipt.refused);
    return receipt.data === undefined ? undefined : (JSON.parse(receipt.data) ?? [null])[0];
  }

  /**
   * Runs one attempt of a function, and returns the `return` or `refuse` request that ended it. `made` caches the answers of HTTP requests
   * and match creations, which retries get again.
   */
  #run(run: number, json: string, made: Map<string, string>, caller: Call["caller"]): Fields {
    const node = this.#node;
    const awaited = new Awaited(() => node.unit());
    const invocation = new Invocation(node, awaited, this.declared);
    node.asked.length = 0;
    node.nowMs = this.unixMs;
    engine.setClock(this.unixMs);
    invocation.begin(json);
    for (;;) {
      engine.settle();
      invocation.settled();
      const last = node.asked.find(({ fields: { op } }) => op === "return" || op === "refuse");
      if (last) return last.fields;
      const { request: number, fields: request } = node.asked.shift() as Asked;
      const text = JSON.stringify(request);
      const perform = (): unknown => {
        if (caller === "read") this.#order({ readOnly: text });
        if (request.op === "reset_code") return { code: `rookery_reset_${request.player}`, expires_at: this.unixMs + 30 * 60_000 };
        return request.op === "create_match" ? this.#create(request) : this.store.read(request, run);
      };
      const answer = made.get(text) ?? answerOf(perform);
      if (request.op === "create_match" || request.op === "http") made.set(text, answer);
      awaited.answer(number as number, [["", answer, ""]]);
    }
  }

  #create({ op: _, ...fields }: Fields): { match: string } {
    const match = `created-${this.created.length + 1}`;
    this.store.created.push({ match, ...fields });
    return { match };
  }
}

/** Serializes a call as a node does. A hook's data is its body verbatim, so numbers keep all digits, or as a string if it is not JSON. */
function jsonOf(call: Call): string {
  if (call.body === undefined) return JSON.stringify(call);
  const text = call.body.replace(/^\uFEFF/, "");
  const rest = JSON.stringify({ ...call, data: undefined });
  if (text === "") return rest;
  try {
    fromJson(text);
    return `{"data":${text},${rest.slice(1)}`;
  } catch {
    return JSON.stringify({ ...call, data: text });
  }
}
