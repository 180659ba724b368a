// A slow and uneven connection on loopback.

import { once } from "node:events";
import { connect, createServer } from "node:net";

/**
 * Passes bytes to an address and back, in order, each way `delayMs` and up to `jitterMs` more late. Returns its URL.
 * @param {string} address
 * @param {number} delayMs
 * @param {number} jitterMs
 * @returns {Promise<string>}
 */
export async function delayLine(address, delayMs, jitterMs = 0) {
  const [host, port] = address.split(":");
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host, port: Number(port), noDelay: true });
    for (const [from, to] of [
      [near, far],
      [far, near],
    ]) {
      let passed = Promise.resolve();
      /** @param {() => unknown} pass */
      const later = (pass) => {
        const due = new Promise((resolve) => setTimeout(resolve, delayMs + Math.random() * jitterMs));
        passed = Promise.all([passed, due]).then(() => void pass());
      };
      from.on("data", (bytes) => later(() => to.write(bytes)));
      from.on("close", () => later(() => to.end()));
      from.on("error", () => {});
    }
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return `http://127.0.0.1:${server.address().port}/`;
}
