// The namespace of the mock backend. Its rows, jobs and rules are outside of the sandbox, in the code that nodes use:
// node/tools/src/script/mock_backends.rs takes the orders. Here is only what a test mocks or looks at.

import { engine, SCAN } from "./host.ts";
import type { Fields } from "./recorder.ts";
import { RequestError } from "./request-error.ts";
import type { HttpAnswer, HttpRequest } from "./rookery.d.ts";

/** Stands for a service. An object as `body` is sent as JSON. For a failure, throw `new RequestError("timeout")`. */
export type MockEndpoint = (request: HttpRequest) => Partial<Omit<HttpAnswer, "body">> & { body?: unknown };

interface MockCommitted {
  results: object[];
  repeat: boolean;
  /** A line for the match's log, which is no part of the answer. */
  warning?: string;
}

let serial = 0;

/** A number above all before. */
export function next(): number {
  return ++serial;
}

export class MockStore {
  readonly endpoints = new Map<string, MockEndpoint>();
  /** The matches that take signals, by their ids. */
  readonly matches = new Map<string, (data: unknown) => void>();
  /** The match that has claimed each name. */
  readonly names = new Map<string, string>();
  /** What runs the jobs of each module. */
  readonly modules = new Map<string, (name: string, data: unknown, due: number) => void>();
  readonly created: { match: string }[] = [];
  /** How often a function ran again. */
  conflicts = 0;
  /** The operations of applied commits. */
  readonly #applied: Fields[] = [];
  #signalled = 0;
  readonly #number = next();

  constructor(public nowMs: number) {}

  /** Returns the result of an order, or throws a `RequestError`. node/runtime/src/wasm/preinit.rs says how two imports carry it. */
  order<V>(order: Fields, module = ""): V {
    const answer = new Uint8Array(engine.host.addBot(JSON.stringify([this.#number, Math.floor(this.nowMs), module, order])) ?? 0);
    engine.host.finish(answer);
    const { ok, error, message, index } = JSON.parse(engine.decode(answer));
    if (error !== undefined) throw new RequestError(error, message, index);
    return ok;
  }

  /** Returns the result of any request but a commit, or throws a `RequestError`. The commit of the `run` then depends on it. */
  read<V>(request: Fields, run?: number): V {
    return request.op === "http" ? (this.#http(request) as V) : this.order({ read: [JSON.stringify(request), run] });
  }

  /** Applies a match's request `commit`. */
  commit(module: string, match: string, request: Fields): MockCommitted {
    const committed = this.order<MockCommitted>({ commit: [match, JSON.stringify(request)] }, module);
    if (!committed.repeat) this.note(request.ops);
    return committed;
  }

  note(applied: Fields[]): void {
    this.#applied.push(...applied);
  }

  /** The fields of the applied operations of one kind. */
  applied<V>(kind: "notify" | "webhook" | "signal"): V[] {
    return this.#applied.filter(({ op }) => op === kind).map(({ op: _, ...fields }) => fields as V);
  }

  /** Hands the signals of commits to the matches that take them. */
  signal(): void {
    while (this.#signalled < this.#applied.length) {
      const { op, match, data } = this.#applied[this.#signalled++];
      if (op === "signal") this.matches.get(match)?.(data ?? null);
    }
  }

  #http({ op: _, endpoint, ...request }: Fields): HttpAnswer {
    const serve = this.endpoints.get(endpoint);
    if (!serve) throw new RequestError("refused", `there is no endpoint ${endpoint}: mock it by \`backend.endpoint\``);
    const { status = 200, headers = {}, body = "" } = serve(request);
    return { status, headers, body: typeof body === "string" ? body : JSON.stringify(body) };
  }
}

/** The entry's data with which a node answers a request. */
export function answerOf(perform: () => unknown): string {
  try {
    return JSON.stringify({ ok: perform() });
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    return JSON.stringify({ error: error.code, message: error.message, index: error.index });
  }
}

/** The page of a scan, and its cursor if more remain. */
export function scanned<V>(all: [string, V][], { prefix, limit, cursor }: Fields): [page: [string, V][], cursor: string | undefined] {
  const found = all.filter(([key]) => key.startsWith(prefix) && (cursor === undefined || compareKeys(key, cursor) > 0));
  const page = found.sort(([one], [other]) => compareKeys(one, other)).slice(0, Math.min(limit, SCAN.max));
  return [page, found.length > page.length ? page.at(-1)?.[0] : undefined];
}

/** Keys are ordered by their bytes in UTF-8. */
function compareKeys(one: string, other: string): number {
  const [ours, theirs] = [engine.encode(one), engine.encode(other)];
  const at = ours.findIndex((byte, index) => byte !== theirs[index]);
  return at < 0 ? ours.length - theirs.length : (ours[at] ?? 0) - (theirs[at] ?? -1);
}
