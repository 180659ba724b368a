// Client API for storage: the player's own values on the server, and those that match logic stores for the player.

import { RookeryError } from "./errors.js";
import { type Codec, readPayload } from "./frames.js";
import type { Requester } from "./requester.js";

export interface Stored<V = unknown> {
  key: string;
  value: V;
  version: string;
}

/** Options for reading storage. `module` selects what that module stores for the player. `codec` is its codec, if not `json`. */
export interface StorageOptions {
  module?: string;
  codec?: Codec;
  signal?: AbortSignal;
}

export class PlayerStorage {
  constructor(private readonly server: Requester) {}

  /** Returns a value with its version, or null when there is none. */
  async get<V>(collection: string, key: string, { module, codec = "json", signal }: StorageOptions = {}): Promise<Stored<V> | null> {
    try {
      const found = await this.server.request("storage.get", { collection, key, ...(module ? { module } : {}) }, signal);
      return { key: found.key, value: readPayload(codec, found.value) as V, version: found.version };
    } catch (error) {
      if (error instanceof RookeryError && error.code === "storage.not_found") return null;
      throw error;
    }
  }

  /**
   * Writes a value, and returns its new version. With `version` it writes only if the value still has that one; `""` means no value yet.
   */
  async put(collection: string, key: string, value: unknown, version?: string, signal?: AbortSignal): Promise<string> {
    const fields = { collection, key, value, ...(version === undefined ? {} : { version }) };
    return (await this.server.request("storage.put", fields, signal)).version;
  }

  async delete(collection: string, key: string, version?: string, signal?: AbortSignal): Promise<void> {
    await this.server.request("storage.delete", { collection, key, ...(version === undefined ? {} : { version }) }, signal);
  }

  /** Lists values in key order. If there are more, the result has a `cursor` to pass to the next call. */
  async list<V>(
    collection: string,
    which: { key?: string; limit?: number; cursor?: string } = {},
    { module, codec = "json", signal }: StorageOptions = {},
  ): Promise<{ values: Stored<V>[]; cursor?: string }> {
    const listed = await this.server.request("storage.list", { collection, ...which, ...(module ? { module } : {}) }, signal);
    const values = listed.values.map((stored) => ({ ...stored, value: readPayload(codec, stored.value) as V }));
    return { values, ...(listed.cursor ? { cursor: listed.cursor } : {}) };
  }
}
