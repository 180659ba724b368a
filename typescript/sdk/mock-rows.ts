// The rows of the mock backend. Each has a path and a value that is never changed in place, so a commit can be undone.

import { RequestError } from "./request-error.ts";

// biome-ignore lint/suspicious/noExplicitAny: the fields of a request, which the SDK has checked. docs/backend-requests.md has them.
export type Fields = Record<string, any>;

type Path = (string | number | null | undefined)[];

export class Rows {
  /** The time of the backend. */
  nowMs = 0;
  /** By the path without its last step, and then by that step. */
  readonly #tables = new Map<string, Map<string, unknown>>();
  #undo: [table: Map<string, unknown>, key: string, before: unknown][] = [];
  #numbers = 0;

  get<V>(table: Path, key: string): V | undefined {
    return this.#table(table).get(key) as V | undefined;
  }

  /** `undefined` removes the row. */
  set(path: Path, key: string, value: unknown): void {
    const table = this.#table(path);
    this.#undo.push([table, key, table.get(key)]);
    place(table, key, value);
  }

  append(table: Path, value: unknown): void {
    this.set(table, String(this.next()), value);
  }

  /** In the order in which they were added. */
  entries<V>(table: Path): [key: string, value: V][] {
    return [...this.#table(table)] as [string, V][];
  }

  values<V>(table: Path): V[] {
    return [...this.#table(table).values()] as V[];
  }

  /** A number above all before. */
  next(): number {
    return ++this.#numbers;
  }

  /** If the change throws, all rows are as before. */
  atomically<R>(change: () => R): R {
    this.#undo = [];
    try {
      return change();
    } catch (error) {
      for (const [table, key, before] of this.#undo.reverse()) place(table, key, before);
      throw error;
    }
  }

  #table(path: Path): Map<string, unknown> {
    const name = JSON.stringify(path);
    const table = this.#tables.get(name) ?? new Map();
    this.#tables.set(name, table);
    return table;
  }
}

function place(table: Map<string, unknown>, key: string, value: unknown): void {
  if (value === undefined) table.delete(key);
  else table.set(key, value);
}

export function reject(code: string, message: string): never {
  throw new RequestError(code, message);
}

/** One page of a list, whose cursor is the number of items before the next. */
export function pageOf<I>(items: I[], limit: number, cursor: string | undefined): [page: I[], more: { cursor?: string }] {
  const from = Number(cursor ?? 0);
  if (!Number.isInteger(from)) reject("invalid", "the cursor is not one of this list");
  return [items.slice(from, from + limit), from + limit < items.length ? { cursor: String(from + limit) } : {}];
}
