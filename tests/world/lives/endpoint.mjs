// The HTTP service that the duel's `start` and gate call. It listens on a thread of its own: Node.js accepts one connection in each turn
// of its event loop, and hundreds of pages make those turns long.

import { once } from "node:events";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";
import { isMainThread, parentPort, Worker } from "node:worker_threads";

/**
 * Answers each request when `hold` has resolved for its body. Returns the URL.
 * @type {(site: import("../rig/site.mjs").Site, hold: (call: object) => Promise<void> | undefined) => Promise<string>}
 */
export async function serve(site, hold) {
  const worker = new Worker(new URL(import.meta.url));
  site.onClose(() => worker.terminate());
  const [url] = await once(worker, "message");
  worker.on("message", async ({ call, port }) => {
    await hold(call);
    port.postMessage(null);
  });
  return url;
}

if (!isMainThread) {
  const server = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
    const { port1, port2: port } = new MessageChannel();
    parentPort.postMessage({ call: await json(request).catch(() => ({})), port }, [port]);
    await once(port1, "message");
    port1.close();
    response.end();
  });
  server.listen(0, "127.0.0.1", () => parentPort.postMessage(`http://127.0.0.1:${server.address().port}`));
}
