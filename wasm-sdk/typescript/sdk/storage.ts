// Implements a match's access to storage and content, as numbered or awaited requests. Both use only match.wit, and need no backend.

import { natural, optionsOf, text } from "./arguments.ts";
import { type Answer, type Awaited, type EntryRow, entriesOf } from "./awaited.ts";
import { type Codec, decodeForeign } from "./codec.ts";
import { type Host, type Payload, SCAN } from "./host.ts";
import type { Storage, Stored, StoredPage } from "./rookery.d.ts";

/** The validators of the options of `list`. `LIST_LIMIT` is its default limit. */
export const LIST = { prefix: text, limit: natural, cursor: text };
export const LIST_LIMIT = 100;

const VERSION = { version: text };

/** What a match needs to make requests: its host, its codec, and the tracker of awaited answers. */
export interface Channel {
  host: Host;
  codec: Codec;
  awaited: Awaited;
}

export function storageOf(channel: Channel, owner: string | undefined, collection: string): Storage {
  const { host, codec, awaited } = channel;
  return {
    read: (request, key) => awaited.numbered(() => host.read(request, owner, collection, key), false),
    write(request, key, value, ifVersion) {
      const data = encoded(codec, `write ${collection}/${key}`, value);
      awaited.numbered(() => host.write(request, owner, collection, key, data, ifVersion), true);
    },
    delete: ((first: number | string, second: unknown, ifVersion?: string) =>
      typeof first === "string"
        ? remove(channel, { owner, collection, key: first }, second)
        : awaited.numbered(() => host.write(first, owner, collection, second as string, undefined, ifVersion), true)) as Storage["delete"],
    scan(request, prefix, limit, cursor) {
      if (cursor !== undefined && typeof cursor !== "string") throw new TypeError(`scan takes the cursor of an outcome, not ${cursor}`);
      awaited.numbered(() => host.scan(request, owner, collection, startOf(prefix, cursor), limit), false);
    },
    get: (key) => get(channel, { owner, collection, key }),
    list: (options) => list(channel, owner, collection, options),
    put: (key, value, options) => put(channel, { owner, collection, key }, value, options),
  };
}

export function content<V>({ host, codec, awaited }: Channel, collection: string, key: string): Promise<Stored<V> | null> {
  const what = `content ${text("a collection", collection)}/${text("a key", key)}`;
  return awaited.ask(
    (request) => host.readContent(request, collection, key),
    (answer) => storedOf(codec, entriesOf(what, answer)[0]),
  );
}

/** Removes the special last entry that carries a scan's cursor from `rows`, and returns the cursor. Undefined if there is none. */
export function takeCursor(rows: EntryRow[]): string | undefined {
  return rows.length > 1 && rows.at(-1)?.[0] === SCAN.more ? rows.pop()?.[2] : undefined;
}

interface Place {
  owner: string | undefined;
  collection: string;
  key: string;
}

function nameOf(method: string, { collection, key }: Place): string {
  return `${method} ${text("a collection", collection)}/${text(`the key of ${method}`, key)}`;
}

function startOf(prefix: string, cursor: string | undefined): string {
  return cursor === undefined ? prefix : prefix + SCAN.after + cursor;
}

function encoded(codec: Codec, what: string, value: unknown): Payload {
  if (value === undefined) throw new TypeError(`the value of ${what} must be JSON, not undefined (upgrade step "values")`);
  // Bytes are copied, since the request may be held.
  return codec.encode(value, `the value of ${what}`).slice();
}

function storedOf<V>(codec: Codec, row: EntryRow | undefined): Stored<V> | null {
  return row ? { value: decodeForeign(codec.decode, row[1]) as V, version: row[2] } : null;
}

function get<V>({ host, codec, awaited }: Channel, place: Place): Promise<Stored<V> | null> {
  const what = nameOf("get", place);
  return awaited.ask(
    (request) => host.read(request, place.owner, place.collection, place.key),
    (answer) => storedOf(codec, entriesOf(what, answer)[0]),
  );
}

function list<V>({ host, codec, awaited }: Channel, owner: string | undefined, collection: string, given: unknown): Promise<StoredPage<V>> {
  const what = `list ${text("a collection", collection)}`;
  const { prefix = "", limit = LIST_LIMIT, cursor } = optionsOf("list", given, LIST);
  return awaited.ask(
    (request) => host.scan(request, owner, collection, startOf(prefix, cursor), Math.min(limit, SCAN.max)),
    (answer) => {
      const rows = entriesOf(what, answer);
      const next = takeCursor(rows);
      const entries = rows.map((row) => ({ key: row[0], ...(storedOf(codec, row) as Stored<V>) }));
      return next === undefined ? { entries } : { entries, cursor: next };
    },
  );
}

function put(channel: Channel, place: Place, value: unknown, given: unknown): Promise<{ version: string }> {
  const what = nameOf("put", place);
  const { version } = optionsOf("put", given, VERSION);
  const data = encoded(channel.codec, what, value);
  return write(channel, place, { data, version }, (answer) => ({ version: entriesOf(what, answer)[0][2] }));
}

function remove(channel: Channel, place: Place, given: unknown): Promise<void> {
  const what = nameOf("delete", place);
  const { version } = optionsOf("delete", given, VERSION);
  return write(channel, place, { version }, (answer) => {
    // As in a commit, a value that is not there is deleted already.
    if (answer !== "not_found") entriesOf(what, answer);
  });
}

function write<V>(
  { host, awaited }: Channel,
  { owner, collection, key }: Place,
  { data, version }: { data?: Payload; version: string | undefined },
  read: (answer: Answer) => V,
): Promise<V> {
  const { joining } = awaited;
  const noted = (answer: Answer): V => {
    if (typeof answer !== "string") joining?.wrote(`the value ${collection}/${key}`);
    return read(answer);
  };
  return awaited.ask((request) => host.write(request, owner, collection, key, data, version), noted, new Error(), true);
}
