// Simulates an address that drops the first packet of each connection, as a broken route does. It is a listener with a full backlog that
// never accepts.

import { once } from "node:events";
import { connect } from "node:net";
import { Worker } from "node:worker_threads";

// Node.js accepts connections by itself, so the listener's thread has to block.
const LISTENER = `
  const { parentPort, workerData } = require("node:worker_threads");
  require("node:net").createServer().listen({ ...workerData, backlog: 1 }, () => {
    parentPort.postMessage("listening");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });`;

/**
 * Makes connection attempts to a loopback port get no answer. Returns a function that undoes this.
 * @param {string} host
 * @param {number} port
 */
export async function silence(host, port) {
  const listener = new Worker(LISTENER, { eval: true, workerData: { host, port } });
  await once(listener, "message");
  // Linux queues one connection more than the backlog.
  const fillers = [1, 2].map(() => connect({ host, port }).on("error", () => {}));
  await Promise.all(fillers.map((filler) => once(filler, "connect")));
  return () => {
    for (const filler of fillers) filler.destroy();
    return listener.terminate();
  };
}
