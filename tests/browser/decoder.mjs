// Reads the frames of synced state that a socket carries, with the client's decoder and nothing above it.

import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

const client = new URL("../../clients/typescript/", import.meta.url);
const { outputFiles } = createRequire(client)("esbuild").buildSync({
  stdin: {
    contents: ["bits", "copy", "schema"].map((name) => `export * from "./src/state/${name}.ts";`).join(""),
    resolveDir: fileURLToPath(client),
  },
  bundle: true,
  format: "esm",
  write: false,
});
const { Copy, layOut, Reader, readField, SCHEMA } = await import(`data:text/javascript,${encodeURIComponent(outputFiles[0].text)}`);

const MATCH_ID_LENGTH = 26;

export class Decoder {
  #channels = new Map();

  /** Applies a frame, and returns the values of all rows that its channel has now. */
  values(frame) {
    const reader = new Reader(frame.subarray(1));
    const head = reader.varint();
    const [channel, kind] = [head >> 3, head & 7];
    if (kind === SCHEMA) this.#channels.set(channel, new Copy(layOut(JSON.parse(frame.subarray(1 + reader.at / 8 + MATCH_ID_LENGTH)))));
    else if (kind < SCHEMA) this.#channels.get(channel).apply(kind, reader);
    const { layout, tables } = this.#channels.get(channel);
    return layout.tables.flatMap(({ index, fields }) => tables[index].all.flatMap((row) => fields.map((field) => readField(field, row.words, row.blobs))));
  }
}
