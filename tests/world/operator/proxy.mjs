// Runs a `Relay` to PostgreSQL on its own thread. The run constantly spawns commands, and on a busy machine each spawn blocks the main
// thread long enough to make a database behind it look down.

import { once } from "node:events";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { Relay } from "../../rig/relay.mjs";

/** @typedef {{ target?: string, isCut?: boolean, severs?: boolean }} Change `target` is a host. `severs` ends the open connections. */
/** @typedef {{ host: string, change(change: Change): Promise<unknown> }} DatabaseProxy */

/** @type {(site: import("../rig/site.mjs").Site, target: string, port: number) => Promise<DatabaseProxy>} */
export async function openProxy(site, target, port) {
  const host = site.host();
  const worker = new Worker(new URL(import.meta.url), { workerData: { host, port, target } });
  site.onClose(() => worker.terminate());
  await once(worker, "message");
  return {
    host,
    change(change) {
      worker.postMessage(change);
      return once(worker, "message");
    },
  };
}

if (!isMainThread) {
  let { host, port, target } = workerData;
  const relay = await Relay.open(() => ({ host: target }), {}, { host, port });
  parentPort.on("message", (/** @type {Change} */ change) => {
    target = change.target ?? target;
    relay.link.isCut = change.isCut ?? relay.link.isCut;
    if (change.severs) relay.sever();
    parentPort.postMessage("changed");
  });
  parentPort.postMessage("open");
}
