// The namespace of the mock backend: it answers the requests of docs/backend-requests.md and applies commits. It runs no script.

import { engine, type Payload, SCAN } from "./host.ts";
import { leaderboard, scores, submit } from "./mock-boards.ts";
import { relate, relations } from "./mock-relations.ts";
import { type Fields, Rows, reject } from "./mock-rows.ts";
import { RequestError } from "./request-error.ts";
import type { HttpAnswer, HttpRequest } from "./rookery.d.ts";

export interface ValueRow {
  data: Payload;
  version: string;
}

/** Stands for a service. An object as `body` is sent as JSON. For a failure, throw `new RequestError("timeout")`. */
export type MockEndpoint = (request: HttpRequest) => Partial<Omit<HttpAnswer, "body">> & { body?: unknown };

/** What the first commit of a key has left. */
export interface Receipt {
  results: object[];
  /** The answer of its function, or why that has refused. */
  data?: unknown;
  reason?: string;
}

export class MockStore {
  readonly rows = new Rows();
  readonly endpoints = new Map<string, MockEndpoint>();
  /** The matches that take signals, by their ids. */
  readonly matches = new Map<string, (data: unknown) => void>();
  /** How often a function ran again. */
  conflicts = 0;

  /** Returns the result of any request but a commit, or throws a `RequestError`. */
  read(request: Fields): unknown {
    const { rows } = this;
    const { op, owner, collection, key } = request;
    switch (op) {
      case "get":
        return storedOf(rows.get(["values", owner, collection], key));
      case "content":
        return storedOf(rows.get(["content", collection], key));
      case "scan": {
        const [page, cursor] = this.scan(request);
        return { entries: page.map(([key, row]) => ({ key, ...storedOf(row) })), cursor };
      }
      case "counter":
        return rows.get(["counters", owner], request.name) ?? 0;
      case "counters":
        return Object.fromEntries(rows.entries(["counters", owner]));
      case "scores":
        return scores(rows, request);
      case "leaderboard":
        return leaderboard(rows, request);
      case "relations":
        return relations(rows, request);
      case "http":
        return this.#http(request);
      default:
        return reject("invalid", `there is no request ${op}`);
    }
  }

  scan({ owner, collection, prefix = "", limit, cursor }: Fields): [page: [string, ValueRow][], cursor: string | undefined] {
    return scanned(this.rows.entries<ValueRow>(["values", owner, collection]), { prefix, limit, cursor });
  }

  /** No data deletes. Returns the new version. */
  write({ owner, collection, key, version: expected }: Fields, data: Payload | undefined): string {
    const table = ["values", owner, collection];
    const found = this.rows.get<ValueRow>(table, key)?.version ?? "";
    if (expected !== undefined && expected !== found) reject("conflict", `${collection}/${key} has another version`);
    const version = String(this.rows.next());
    this.rows.set(table, key, data === undefined ? undefined : { data, version });
    return version;
  }

  receipt(keys: string[]): Receipt | undefined {
    return keys.map((key) => this.rows.get<Receipt>(["receipts"], key)).find((receipt) => receipt);
  }

  /** Applies all operations or none. `module` runs their jobs. */
  commit(keys: string[], ops: Fields[], module: unknown, answer?: Omit<Receipt, "results">): Receipt {
    const results = this.rows.atomically(() =>
      ops.map((op, index) => {
        try {
          return this.#apply(op, module);
        } catch (error) {
          throw error instanceof RequestError ? new RequestError(error.code, error.message, index) : error;
        }
      }),
    );
    for (const key of keys) this.rows.set(["receipts"], key, { results, ...answer });
    return { results, ...answer };
  }

  /** Hands the signals of commits to the matches that take them. */
  signal(): void {
    for (const [key, { match, data }] of this.rows.entries<Fields>(["unsent"])) {
      if (!this.rows.get(["unsent"], key)) continue;
      this.rows.set(["unsent"], key, undefined);
      this.matches.get(match)?.(data ?? null);
    }
  }

  #apply({ op, ...fields }: Fields, module: unknown): object {
    const { rows } = this;
    switch (op) {
      case "put":
        return { version: this.write(fields, JSON.stringify(fields.value)) };
      case "add":
        return this.#add(fields);
      case "submit":
        return submit(rows, fields);
      case "relate":
        return relate(rows, fields);
      case "delete":
        this.write(fields, undefined);
        break;
      case "notify":
        rows.append(["notifications", fields.player], { kind: fields.kind, data: fields.data });
        break;
      case "job":
        rows.append(["jobs"], { name: fields.function, data: fields.data, due: rows.nowMs + (fields.after_ms ?? 0), module });
        break;
      case "webhook":
        rows.append(["webhooks"], fields);
        break;
      case "signal":
        rows.append(["signals"], fields);
        rows.append(["unsent"], fields);
        break;
    }
    return {};
  }

  #add({ owner, name, amount, floor = 0, ceiling = Number.MAX_SAFE_INTEGER, reason }: Fields): { value: number } {
    const value = (this.rows.get<number>(["counters", owner], name) ?? 0) + amount;
    if (amount < 0 && value < floor) reject("floor", `${name} would fall below ${floor}`);
    if (amount > 0 && value > ceiling) reject("ceiling", `${name} would rise above ${ceiling}`);
    if (amount === 0) return { value };
    this.rows.set(["counters", owner], name, value);
    this.rows.append(["ledger", owner], { name, amount, value, reason });
    return { value };
  }

  #http({ op: _, endpoint, ...request }: Fields): HttpAnswer {
    const serve = this.endpoints.get(endpoint) ?? reject("refused", `there is no endpoint ${endpoint}: mock it by \`backend.endpoint\``);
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

function storedOf(row: ValueRow | undefined): object | null {
  if (!row) return null;
  const { data, version } = row;
  try {
    return { value: JSON.parse(typeof data === "string" ? data : engine.decode(data)), version };
  } catch {
    return { base64: (typeof data === "string" ? engine.encode(data) : data).toBase64(), version };
  }
}
