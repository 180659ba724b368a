// Holds the data of one namespace of the mock backend. Its rows, jobs and rules live outside the sandbox, in the code that nodes use:
// node/tools/src/script/mock_backends.rs executes the commands. This file keeps only what a test mocks or inspects.

import { engine, SCAN } from "./host.ts";
import { fromJson } from "./json.ts";
import type { Fields } from "./recorder.ts";
import { RequestError } from "./request-error.ts";
import type { HttpAnswer, HttpRequest } from "./rookery.d.ts";

/** A mock of an HTTP service. An object as `body` is sent as JSON. To simulate a failure, throw `new RequestError("timeout")`. */
export type MockEndpoint = (request: HttpRequest) => Partial<Omit<HttpAnswer, "body">> & { body?: unknown };

interface MockCommitted {
  results: object[];
  repeat: boolean;
}

let serial = 0;

/** Returns a serial number that is higher than all earlier ones. */
export function next(): number {
  return ++serial;
}

export class MockStore {
  readonly endpoints = new Map<string, MockEndpoint>();
  /** For each mock match's id, the function that delivers a signal to it. */
  readonly matches = new Map<string, (data: unknown) => void>();
  /** The match that has claimed each name. */
  readonly names = new Map<string, string>();
  /** For each module, the function that runs one of its jobs. */
  readonly modules = new Map<string, (name: string, data: unknown, due: number) => void>();
  readonly created: { match: string }[] = [];
  /** How many times a function was retried after a conflict. */
  conflicts = 0;
  /** The operations of applied commits. */
  readonly #applied: Fields[] = [];
  #signalled = 0;
  readonly #number = next();

  constructor(public nowMs: number) {}

  /**
   * Sends a command to the mock backend outside the sandbox, and returns its result or throws a `RequestError`. Two host imports are
   * reused to carry it, as node/runtime/src/wasm/preinit.rs explains.
   */
  order<V>(order: Fields, module = ""): V {
    const answer = new Uint8Array(engine.host.addBot(JSON.stringify([this.#number, Math.floor(this.nowMs), module, order])) ?? 0);
    engine.host.finish(answer);
    const { ok, error, message, index } = fromJson<Fields>(engine.decode(answer));
    if (error !== undefined) throw new RequestError(error, message, index);
    return ok;
  }

  /**
   * Performs any request other than a commit, and returns its result or throws a `RequestError`. If `run` is given, that function
   * attempt's commit conflicts when the data read has changed.
   */
  read<V>(request: Fields, run?: number): V {
    return request.op === "http" ? (this.#http(request) as V) : this.order({ read: [JSON.stringify(request), run] });
  }

  /** Applies a `commit` request of a match. */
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

  /** Delivers the signals of newly applied commits to the mock matches that they address. */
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

/** Runs `perform`, and encodes its result or its `RequestError` as the JSON with which a node answers a backend request. */
export function answerOf(perform: () => unknown): string {
  try {
    return JSON.stringify({ ok: perform() });
  } catch (error) {
    if (!(error instanceof RequestError)) throw error;
    return JSON.stringify({ error: error.code, message: error.message, index: error.index });
  }
}

/** Returns one page of a scan over `all`, and a cursor if more entries remain. */
export function scanned<V>(all: [string, V][], { prefix, limit, cursor }: Fields): [page: [string, V][], cursor: string | undefined] {
  const found = all.filter(([key]) => key.startsWith(prefix) && (cursor === undefined || compareKeys(key, cursor) > 0));
  const page = found.sort(([one], [other]) => compareKeys(one, other)).slice(0, Math.min(limit, SCAN.max));
  return [page, found.length > page.length ? page.at(-1)?.[0] : undefined];
}

/** Compares two keys by their UTF-8 bytes. */
function compareKeys(one: string, other: string): number {
  const [ours, theirs] = [engine.encode(one), engine.encode(other)];
  const at = ours.findIndex((byte, index) => byte !== theirs[index]);
  return at < 0 ? ours.length - theirs.length : (ours[at] ?? 0) - (theirs[at] ?? -1);
}
