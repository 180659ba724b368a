// The requests of a mock match, as the mock backend performs them.

import type { Answer, EntryRow } from "./awaited.ts";
import { LEVELS, SCAN } from "./host.ts";
import type { MockBackend } from "./mock-backend.ts";
import type { Fields } from "./mock-rows.ts";
import { answerOf, type ValueRow } from "./mock-store.ts";
import type { Asked, Recorder } from "./recorder.ts";
import { RequestError } from "./request-error.ts";

/** Performs a match's request, and returns its answer. */
export function perform(backend: MockBackend, match: string, node: Recorder, asked: Asked): Answer {
  const { store } = backend;
  const { kind, fields } = asked;
  const rowsOf = (row: ValueRow | undefined): EntryRow[] => (row ? [[fields.key, row.data.slice(), row.version]] : []);
  switch (kind) {
    case "ask":
      return [["", answerOf(() => (fields.op === "commit" ? commit(backend, match, node, fields) : store.read(fields))), ""]];
    case "read":
      return rowsOf(store.rows.get(["values", fields.owner, fields.collection], fields.key));
    case "content":
      return rowsOf(store.rows.get(["content", fields.collection], fields.key));
    case "scan": {
      const [page, cursor] = store.scan(fields);
      const rows = page.map(([key, { data, version }]): EntryRow => [key, data.slice(), version]);
      return cursor === undefined ? rows : [...rows, [SCAN.more, "", cursor]];
    }
    case "write":
      try {
        return [[fields.key, "", store.write(fields, fields.data)]];
      } catch (error) {
        return (error as RequestError).code;
      }
    case "claim":
      if ((store.rows.get(["names"], fields.name) ?? match) !== match) return "taken";
      store.rows.set(["names"], fields.name, match);
      return [];
    case "release":
      if (store.rows.get(["names"], fields.name) === match) store.rows.set(["names"], fields.name, undefined);
      return [];
  }
}

function commit(backend: MockBackend, match: string, node: Recorder, { key, once, ops }: Fields): object {
  const keys = [["match", match, key], ...(once === undefined ? [] : [["once", once]])].map((key) => JSON.stringify(key));
  const first = backend.store.receipt(keys);
  try {
    return { results: (first ?? backend.store.commit(keys, ops, backend)).results, repeat: first !== undefined };
  } catch (error) {
    if (error instanceof RequestError) node.log(LEVELS.warn, `the commit "${key}" was refused: ${error.code}: ${error.message}`);
    throw error;
  }
}
