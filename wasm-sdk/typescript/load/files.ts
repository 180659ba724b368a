// Lets a bot fetch the files that it names as `new URL("file", import.meta.url)`. The `fetch` of Node.js refuses their addresses.

import { readFile } from "node:fs/promises";

const { fetch } = globalThis;

export async function fetchOrRead(...request: Parameters<typeof fetch>): Promise<Response> {
  const address = request[0] instanceof Request ? request[0].url : String(request[0]);
  if (!address.startsWith("file:")) return fetch(...request);
  const url = new URL(address);
  // `WebAssembly.instantiateStreaming` insists on the type.
  const type = url.pathname.endsWith(".wasm") ? "application/wasm" : "application/octet-stream";
  return new Response(await readFile(url), { headers: { "content-type": type } });
}
