// A mock of a Unity web build: its file names, its markers in compressed files, and its loader's requests. It contains nothing from Unity.

import { brotliCompressSync, gzipSync } from "node:zlib";
import { wasmOf } from "../../rig/wasm.mjs";

export const WASM = wasmOf(40_000);
const FRAMEWORK = "var unityFramework = async (url) => (await WebAssembly.instantiateStreaming(fetch(url))).instance.exports.answer();";

/** What the mock Unity page reports when it has loaded all its files correctly. */
export const LOADED = "42 UnityWebData1.0 main";

/**
 * Compresses with gzip, and adds Unity's marker as the gzip comment.
 * @param {Buffer} content
 */
function markedGzip(content) {
  const plain = gzipSync(content);
  plain[3] = 0x10;
  return Buffer.concat([plain.subarray(0, 10), Buffer.from("UnityWeb Compressed Content (gzip)\0"), plain.subarray(10)]);
}

/**
 * Encodes as Brotli: a metadata block with Unity's marker, and then one uncompressed block of at most 64 KiB (RFC 7932, 9.2).
 * @param {Buffer} content
 */
function markedBrotli(content) {
  const mark = Buffer.from("UnityWeb Compressed Content (brotli)");
  const [ofMark, ofContent] = [Buffer.alloc(2), Buffer.alloc(3)];
  ofMark.writeUInt16LE((6 + (1 << 4) + ((mark.length - 1) << 6)) << 1);
  ofContent.writeUIntLE(((content.length - 1) << 3) | (1 << 19), 0, 3);
  return Buffer.concat([ofMark, mark, ofContent, content, Buffer.from([3])]);
}

/**
 * The mock Unity builds by folder, each with its file extension and its compression function.
 * @type {Record<string, [string, (content: Buffer) => Buffer]>}
 */
export const BUILDS = {
  gzip: ["gz", markedGzip],
  brotli: ["br", brotliCompressSync],
  "gzip-fallback": ["unityweb", markedGzip],
  "brotli-fallback": ["unityweb", markedBrotli],
};

/**
 * Returns the files of all builds by their paths.
 * @returns {[string, string | Buffer][]}
 */
export function unityFiles() {
  return Object.entries(BUILDS).flatMap(([folder, [ending, compress]]) => {
    const index = `<!doctype html><link rel="icon" href="data:,"><script src="Build/game.framework.js.${ending}"></script><script>
      const text = async (url) => (await fetch(url)).text();
      globalThis.loaded = async () => [
        await unityFramework("Build/game.wasm.${ending}"),
        await text("Build/game.data.${ending}"),
        JSON.parse(await text("Build/game.symbols.json.${ending}"))[0],
      ].join(" ");</script>`;
    const contents = { "framework.js": FRAMEWORK, wasm: WASM, data: "UnityWebData1.0", "symbols.json": '["main"]' };
    const files = Object.entries(contents).map(([kind, content]) => [
      `${folder}/Build/game.${kind}.${ending}`,
      compress(Buffer.from(content)),
    ]);
    return [[`${folder}/index.html`, index], ...files];
  });
}
