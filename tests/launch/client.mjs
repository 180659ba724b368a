// The TypeScript client of this checkout, bundled in memory: `dist` may be stale, or being written by another step of the tests.

import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("../../clients/typescript/", import.meta.url));
const require = createRequire(root);
export const { WebSocket } = require("ws");

/** Loads the client whose package is in `resolveDir`. Synced state works in the one that was loaded last. */
export function loadClient(resolveDir = root) {
  const contents = 'export * from "./src/index.ts"; export { sync } from "./src/state.ts";';
  const { outputFiles } = require("esbuild").buildSync({ stdin: { contents, resolveDir }, bundle: true, format: "esm", write: false });
  return import(`data:text/javascript;base64,${Buffer.from(outputFiles[0].contents).toString("base64")}`);
}

const client = await loadClient();

export const { CallRefused, sync } = client;

/**
 * Signs in as a guest, and waits until the session answers. `guest` resolves earlier, with the tokens, when the client does not know the
 * other nodes yet.
 */
export async function signIn(game, device) {
  await game.guest(undefined, { device });
  await game.ping();
}

export function connect(url, options) {
  const game = new client.Rookery(url, { WebSocket, ...options });
  // Every request has a promise, and its failure is counted there.
  game.on("error", () => {});
  return game;
}
