// Tests serving pages as game engines export them: Unity's compressed builds, compression, and headers.
// The pages come from a game release, from a folder, and from `rookery dev`.
// Usage: node exports.mjs BINARY EMPTY_DIR OUT_DIR

import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import path from "node:path";
import { Node } from "../rig/node.mjs";
import { until } from "../rig/waiting.mjs";
import { wasmOf } from "../rig/wasm.mjs";
import { ALL, ask, CASES, compressed, FILES } from "./exports/http.mjs";
import { BUILDS, LOADED, unityFiles } from "./exports/unity.mjs";
import { ARRIVE_MS, play, Tab } from "./stage.mjs";
import { Workshop } from "./workshop.mjs";

const SETTINGS = `[node.page_headers]
Cross-Origin-Opener-Policy = "same-origin"
Cross-Origin-Embedder-Policy = "require-corp"
X-Frame-Options = "DENY"
`;
const WORKER = "onmessage = ({ data }) => postMessage(Atomics.store(data, 0, 7));";

/**
 * Waits until the page is in its race, has a worker write to its memory, and drives.
 * @param {import("playwright-core").Page | import("playwright-core").Frame} frame
 */
async function playsWithThreads(frame) {
  await frame.waitForFunction(() => globalThis.synced?.state.racers.has(match.seat), null, { timeout: ARRIVE_MS });
  const written = await frame.evaluate(async () => {
    const [shared, worker] = [new Int32Array(new SharedArrayBuffer(4)), new Worker("/worker.js")];
    worker.postMessage(shared);
    await new Promise((onmessage, onerror) => Object.assign(worker, { onmessage, onerror }));
    return crossOriginIsolated && shared[0];
  });
  assert.equal(written, 7);
  await frame.evaluate(() => {
    globalThis.start = { ...synced.state.racers.get(match.seat) };
    dispatchEvent(new KeyboardEvent("keydown", { code: "ArrowUp" }));
  });
  await frame.waitForFunction(() => synced.state.racers.get(match.seat).x !== start.x, null, { timeout: ARRIVE_MS });
}

/**
 * @param {Node} node
 * @param {string} series
 */
async function metric(node, series) {
  const line = (await node.metrics()).split("\n").find((line) => line.startsWith(`${series} `));
  return Number(line?.split(" ")[1]);
}

/** @param {Node} node */
function compressions(node) {
  return Promise.all(["kept", "discarded", "failed"].map((kind) => metric(node, `rookery_page_compressions_total{outcome="${kind}"}`)));
}

await play("exports.mjs", Tab, 640, async (stage, { first: binary, second: dir }) => {
  const { check } = stage;
  const shop = new Workshop(binary, dir);
  /** @type {(file: string, content: string | Buffer) => void} */
  const write = (file, content) => {
    mkdirSync(path.dirname(path.join(shop.dir, file)), { recursive: true });
    writeFileSync(path.join(shop.dir, file), content);
  };
  await shop.run("rookery new race --lang ts --template realtime");
  shop.edit("race/match.ts", "COUNTDOWN_SECONDS = 3", "COUNTDOWN_SECONDS = 0");
  appendFileSync(path.join(shop.dir, "race/client/main.ts"), "Object.assign(globalThis, { match, synced });\n");
  for (const [file, content] of [...unityFiles(), ...FILES, ["worker.js", WORKER]]) write(`race/client/${file}`, content);

  const setup = { binary: path.resolve(binary), dir: shop.dir };
  const node = await new Node("released", setup).start();
  const deploy = (options = "") => shop.run(`cd race && rookery deploy --ops ${node.opsUrl} ${options}`);
  await deploy();
  const folder = await new Node("folder", {
    ...setup,
    settings: { "node.page_dir": "race/client", "node.page_headers.x_robots_tag": "none" },
  }).start();
  const developing = shop.start("cd race && exec rookery dev --port 0");
  const [, dev] = await developing.says(/^open (\S+)\/dev/m);

  const { page } = await stage.tab("the player");
  for (const [way, url] of Object.entries({ "a release": node.url, "a folder": folder.url, "`rookery dev`": dev })) {
    for (const [sentence, body] of Object.entries(CASES)) await check(`${way}: ${sentence}`, () => body(url));
    await check(`${way}: each of Unity's builds streams its WebAssembly`, async () => {
      for (const build of Object.keys(BUILDS)) {
        await page.goto(`${url}/${build}/`);
        assert.equal(await page.evaluate("loaded()"), LOADED, build);
      }
    });
  }
  await check("Unity's Brotli build loads over plain HTTP, where Chromium does not offer Brotli", async () => {
    // With the node as its proxy, the browser takes the page for that of another host.
    const { page: plain } = await stage.tab("plain HTTP", { proxy: { server: node.url } });
    const [answer] = await Promise.all([plain.waitForResponse(/framework/), plain.goto("http://game.test/brotli/")]);
    assert.deepEqual([await plain.evaluate("loaded()"), answer.headers()["content-encoding"]], [LOADED, "gzip"]);
  });
  await check("each file was compressed once for each encoding, and noise was tried once", async () => {
    await until("noise has its verdict", async () => (await compressions(folder))[1] > 0);
    await ask(`${folder.url}/noise.pck`, { "accept-encoding": "gzip" });
    // Two copies of level.json, and two of game.wasm.br.
    assert.deepEqual(await compressions(folder), [4, 1, 0]);
  });
  await check("a folder's changed file replaces its copy, and a damaged copy is made again", async () => {
    const [url, copies] = [`${folder.url}/level.json`, path.join(shop.dir, "folder/compressed")];
    const text = "[1]".padEnd(5000);
    write("race/client/level.json", text);
    const { content, headers } = await compressed(url);
    assert.deepEqual([`${content}`, headers["x-robots-tag"]], [text, "none"]);
    await until("the old copy is gone", () => readdirSync(copies).length === 4);
    for (const file of readdirSync(copies)) writeFileSync(path.join(copies, file), "damaged");
    assert.equal(`${(await ask(url, ALL)).content}`, text);
    assert.equal(`${(await compressed(url)).content}`, text);
  });
  await check("a disk that takes no copy costs no file, and is counted", async () => {
    rmSync(path.join(shop.dir, "folder/compressed"), { recursive: true });
    write("folder/compressed", "no folder");
    for (const _ of [1, 2]) assert.equal((await ask(`${folder.url}/draw.ts`, ALL)).status, 200);
    await until("one failure is counted", async () => (await compressions(folder))[2] === 1);
  });
  await check("the metrics and the console are compressed for those who ask", async () => {
    for (const [file, text] of Object.entries({ metrics: /^rookery_members/m, "console/main.js": /^import /m })) {
      const [asked, plain] = [await ask(`${node.opsUrl}/${file}`, { "accept-encoding": "gzip" }), await ask(`${node.opsUrl}/${file}`)];
      assert.deepEqual([asked.encoding, plain.encoding, asked.headers.vary], ["gzip", undefined, "accept-encoding"]);
      for (const { content } of [asked, plain]) assert.match(`${content}`, text);
    }
  });

  await check("a page with the isolation headers has SharedArrayBuffer and plays, until a rollback takes them away", async () => {
    write("race/rookery.toml", SETTINGS);
    await deploy();
    await page.goto(node.url);
    await playsWithThreads(page);
    await page.goto("about:blank");
    await deploy("--rollback");
    // The browser has the same document in its cache.
    await page.goto(node.url);
    assert.equal(await page.evaluate("typeof SharedArrayBuffer"), "undefined");
    await page.goto("about:blank");
  });
  await check("no header of the game leaves the operators' listener", async () => {
    await deploy();
    for (const file of ["console/", "console/page/", "console/page/gzip/Build/game.wasm.gz", "worker.js"]) {
      const { status, headers } = await ask(`${node.opsUrl}/${file}`, ALL);
      assert.deepEqual([status, headers["cross-origin-opener-policy"], headers["x-frame-options"]], [200, undefined, undefined], file);
      assert.match(headers["content-security-policy"], file === "console/" ? /^default-src 'none'/ : /^sandbox /);
    }
  });
  await check("`rookery dev` sends the same, isolates both frames of its view, and follows the file", async () => {
    await developing.says(/only the page's headers are taken from .*rookery.toml/);
    assert.equal((await ask(`${dev}/`)).headers["x-frame-options"], "DENY");
    await page.goto(`${dev}/dev`);
    await Promise.all(page.mainFrame().childFrames().map(playsWithThreads));
    assert.equal(page.frames().length, 3);
    write("race/rookery.toml", "");
    await page.waitForFunction(() => !crossOriginIsolated && frames[1]?.synced, null, { timeout: ARRIVE_MS });
    await page.goto("about:blank");
  });
  await check("`rookery dev --page` adds the headers to the files of a server that knows none", async () => {
    const files = new Map(unityFiles());
    const server = createServer(({ url }, answer) => {
      answer.setHeader("content-type", url.endsWith(".html") ? "text/html" : "application/octet-stream").end(files.get(url.slice(1)));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    write("isolated.toml", SETTINGS);
    const options = `--port 0 --config ../isolated.toml --page 127.0.0.1:${server.address().port}`;
    const job = shop.start(`cd race && exec rookery dev ${options}`);
    await page.goto(`${(await job.says(/^open (\S+)\/dev/m))[1]}/brotli/index.html`);
    assert.equal(await page.evaluate("crossOriginIsolated && loaded()"), LOADED);
    await job.interrupt();
  });

  await check("30 MB of WebAssembly are compressed once for 20 requests at a time, and the copy goes with its release", async () => {
    const [url, wasm, bytes] = [`${node.url}/index.wasm`, wasmOf(30_000_000), () => metric(node, "rookery_page_compressed_bytes")];
    write("large/index.wasm", wasm);
    const { number } = JSON.parse(
      await shop.run(`rookery deploy --json --page large --config race/rookery.toml --ops ${node.opsUrl} 2>/dev/null`),
    );
    const [[kept, ...others], before] = [await compressions(node), await bytes()];
    const crowd = await Promise.all(Array.from({ length: 20 }, (_, index) => ask(url, ALL, index < 2 ? "GET" : "HEAD")));
    assert.ok(crowd.every(({ status }, index) => status === 200 && (index >= 2 || crowd[index].content.equals(wasm))));
    await compressed(url, ALL, "HEAD");
    const { body, content } = await ask(url, ALL);
    assert.ok(content.equals(wasm) && body.length < wasm.length / 2);
    assert.deepEqual([await compressions(node), await bytes()], [[kept + 1, ...others], before + body.length]);
    await deploy("--rollback");
    await deploy(`--remove ${number}`);
    await until("the copy is gone", async () => (await bytes()) === before);
    await until("its file is gone", () => readdirSync(path.join(shop.dir, "released/compressed")).length === kept);
  });
  await stage.nobodyComplained();
  await Promise.all([shop.end(), node.kill(), folder.kill()]);
});
