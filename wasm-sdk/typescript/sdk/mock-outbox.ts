// Performs a mock match's requests on the mock backend.

import type { Answer, EntryRow } from "./awaited.ts";
import { LEVELS, SCAN } from "./host.ts";
import type { MockBackend } from "./mock-backend.ts";
import { answerOf, scanned } from "./mock-store.ts";
import type { Asked, Fields, Recorder } from "./recorder.ts";
import { RequestError } from "./request-error.ts";

/** A stored value in the JSON form in which it crosses the sandbox's boundary. Bytes are an array of numbers. */
type Row = [key: string, data: string | number[], version: string];

/** Performs a match's request, and returns its answer. */
export function perform(backend: MockBackend, match: string, node: Recorder, { kind, fields }: Asked): Answer {
  const { store } = backend;
  const { owner, collection, key, name, data } = fields;
  const entryOf = ([key, data, version]: Row): EntryRow => [key, typeof data === "string" ? data : new Uint8Array(data), version];
  switch (kind) {
    case "ask":
      return [["", answerOf(() => (fields.op === "commit" ? commit(backend, match, node, fields) : store.read(fields))), ""]];
    case "read":
      return store.order<Row[]>({ value: [owner, collection, key] }).map(entryOf);
    case "content": {
      const item = store.read<Fields | null>({ op: "content", collection, key });
      return item ? [[key, JSON.stringify(item.value), item.version]] : [];
    }
    case "scan": {
      const all = store.order<Row[]>({ values: [owner, collection, fields.prefix] }).map((row): [string, Row] => [row[0], row]);
      const [page, cursor] = scanned(all, fields);
      const rows = page.map(([, row]) => entryOf(row));
      return cursor === undefined ? rows : [...rows, [SCAN.more, "", cursor]];
    }
    case "write": {
      const write = [[owner, collection, key], data instanceof Uint8Array ? [...data] : data, fields.version];
      const outcome = store.order<Fields | string>({ write });
      return outcome === "conflict" ? outcome : [[key, "", typeof outcome === "string" ? "" : outcome.stored.version]];
    }
    case "claim":
      if ((store.names.get(name) ?? match) !== match) return "taken";
      store.names.set(name, match);
      return [];
    case "release":
      if (store.names.get(name) === match) store.names.delete(name);
      return [];
  }
}

function commit(backend: MockBackend, match: string, node: Recorder, request: Fields): object {
  try {
    return backend.store.commit(backend.module, match, request);
  } catch (error) {
    const name = request.key === undefined ? "the commit" : `the commit "${request.key}"`;
    if (error instanceof RequestError) node.log(LEVELS.warn, `${name} was refused: ${error.code}: ${error.message}`);
    throw error;
  }
}
