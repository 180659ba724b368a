// Checks the raw HTTP responses that every server of a game's page must give, without a browser's decoding.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { request } from "node:http";
import { buffer } from "node:stream/consumers";
import { brotliDecompressSync, gunzipSync, gzipSync } from "node:zlib";
import { until } from "../../rig/waiting.mjs";
import { WASM } from "./unity.mjs";

export const ALL = { "accept-encoding": "gzip, deflate, br, zstd" };
const LEVEL = Buffer.from(JSON.stringify(Array.from({ length: 5000 }, (_, index) => ({ tile: index % 7 }))));
const ARCHIVE = gzipSync(LEVEL, { level: 0 });
const [NFC, NFD] = ["NFC", "NFD"].map((form) => "é한".normalize(form));

/** @type {[string, string | Buffer][]} */
export const FILES = [
  ["level.json", LEVEL],
  ["level.json.gz", ARCHIVE],
  ["source.tar.gz", ARCHIVE],
  ["picture.PNG", LEVEL],
  ["small.txt", "a".repeat(900)],
  ["noise.pck", randomBytes(200_000)],
  [`${NFD}/${NFD}.txt`, "decomposed"],
  [`${NFD}/${NFC}.csv`, "mixed"],
  [`${NFC}.txt`, "composed"],
];

/**
 * Returns an answer with its `body` as it was sent, and its `content` as the header says to decode it.
 * @param {string} url
 * @param {Record<string, string>} [headers]
 * @param {string} [method]
 */
export async function ask(url, headers = {}, method = "GET") {
  /** @type {[import("node:http").IncomingMessage]} */
  const [answer] = await once(request(url, { headers, method, agent: false }).end(), "response");
  const [body, encoding] = [await buffer(answer), answer.headers["content-encoding"]];
  const decode = { gzip: gunzipSync, br: brotliDecompressSync }[body.length > 0 && answer.statusCode === 200 && encoding];
  return { status: answer.statusCode, headers: answer.headers, encoding, body, content: decode ? decode(body) : body };
}

/**
 * Repeats the request until the response is compressed. On a busy machine the compressed copy may not be ready at first.
 * @param {string} url
 * @param {Record<string, string>} [headers]
 * @param {string} [method]
 */
export function compressed(url, headers = ALL, method = "GET") {
  return until(`${url} is compressed`, async () => {
    const answer = await ask(url, headers, method);
    return answer.encoding && answer;
  });
}

/** @type {Record<string, (url: string) => Promise<void>>} */
export const CASES = {
  async "Unity's files have their encoding and inner type"(url) {
    for (const [file, encoding, type] of [
      ["gzip/Build/game.wasm.gz", "gzip", "application/wasm"],
      ["gzip/Build/game.data.gz", "gzip", "application/gzip"],
      ["brotli/Build/game.data.br", "br", "application/octet-stream"],
      ["brotli/Build/game.framework.js.br", "br", "text/javascript; charset=utf-8"],
      ["brotli/Build/game.symbols.json.br", "br", "application/json"],
      ["brotli-fallback/Build/game.wasm.unityweb", "br", "application/wasm"],
    ]) {
      const { headers } = await ask(`${url}/${file}`, ALL);
      assert.deepEqual([headers["content-encoding"], headers["content-type"]], [encoding, type], file);
    }
  },

  async "a client without Brotli gets what it can read, or what its loader decodes"(url) {
    for (const [offer, encoding] of [["gzip, deflate", "gzip"], ["identity"], [undefined, "br"]]) {
      const answer = await ask(`${url}/brotli/Build/game.wasm.br`, offer && { "accept-encoding": offer });
      assert.deepEqual(
        [answer.encoding, answer.headers["content-type"], answer.content.equals(WASM)],
        [encoding, "application/wasm", true],
      );
    }
    const { encoding, body } = await ask(`${url}/brotli-fallback/Build/game.wasm.unityweb`, { "accept-encoding": "gzip" });
    assert.ok(!encoding && brotliDecompressSync(body).equals(WASM));
  },

  async "other files are compressed by the request's weights, with a tag for each encoding"(url) {
    const [level, tags] = [`${url}/level.json`, new Set()];
    for (const [offer, encoding] of [["gzip, br", "br"], ["br;q=0.1, gzip", "gzip"], ["gzip;q=0, br;q=0"]]) {
      const offered = { "accept-encoding": offer };
      const answer = await (encoding ? compressed : ask)(level, offered);
      assert.deepEqual([answer.encoding, answer.content.equals(LEVEL)], [encoding, true], offer);
      const head = await ask(level, offered, "HEAD");
      assert.deepEqual([head.encoding, head.headers["content-length"], head.body.length], [encoding, `${answer.body.length}`, 0]);
      const again = await ask(level, { ...offered, "if-none-match": answer.headers.etag });
      assert.deepEqual([again.status, again.headers.etag], [304, answer.headers.etag]);
      for (const { headers } of [answer, again]) assert.match(headers.vary, /accept-encoding/);
      tags.add(answer.headers.etag);
    }
    assert.equal(tags.size, 3);
    const part = await ask(level, { ...ALL, range: "bytes=2-5" });
    assert.deepEqual([part.status, part.encoding, `${part.body}`], [206, undefined, '"til']);
  },

  async "archives, pictures, small files and noise stay as they are"(url) {
    for (const [file, content] of FILES.slice(1, 6)) {
      const { encoding, body } = await ask(`${url}/${file}`, ALL);
      assert.deepEqual([encoding, body.equals(Buffer.from(content))], [undefined, true], file);
    }
  },

  async "a name is found in each spelling of Unicode"(url) {
    for (const form of ["NFC", "NFD"]) {
      for (const [file, content] of FILES.slice(6)) assert.equal(`${(await ask(`${url}/${file.normalize(form)}`)).body}`, content);
    }
    assert.equal((await ask(`${url}/${NFC}.csv`)).status, 404);
  },
};
