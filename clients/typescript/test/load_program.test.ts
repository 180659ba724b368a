// Tests the replacements for platform APIs that `wasm-sdk/typescript/load` gives its bots.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { buildSync } from "esbuild";
import { WebSocketServer } from "ws";

function urlOf(name: string) {
  const entryPoints = [`../../wasm-sdk/typescript/load/${name}.ts`];
  const [file] = buildSync({ entryPoints, bundle: true, format: "esm", platform: "node", write: false }).outputFiles;
  return `data:text/javascript,${encodeURIComponent(file?.text ?? "")}`;
}

const importFile = (name: string) => import(urlOf(name));

test("bots have no storage to share", () => {
  const input = `import { ownTimers } from "${urlOf("owners")}"; ownTimers(); console.log("localStorage" in window, "sessionStorage" in window);`;
  assert.equal(execFileSync(process.execPath, ["--input-type=module"], { input, encoding: "utf8" }), "false false\n");
});

test("a bot's frames arrive whole and in order when the system's buffer fills up", async (context) => {
  const { Socket } = await importFile("socket");
  const server = new WebSocketServer({ host: "127.0.0.1", port: 0 });
  await once(server, "listening");
  const socket = new Socket(undefined, undefined, `ws://127.0.0.1:${(server.address() as AddressInfo).port}`, "test");
  context.after(() => {
    socket.close();
    server.close();
  });
  // Some 12 MB, all written before the server reads one.
  const frames = Array.from({ length: 4000 }, (_, at) => Buffer.alloc((at * 37) % 6000, `${at}`));
  socket.onopen = () => {
    for (const frame of frames) socket.send(frame);
  };
  const [peer] = await once(server, "connection");
  const heard: Buffer[] = [];
  await new Promise<void>((resolve, reject) => {
    peer.on("error", reject).on("message", (frame: Buffer) => heard.push(frame) === frames.length && resolve());
  });
  assert.ok(frames.every((frame, at) => heard[at]?.equals(frame)));
});
