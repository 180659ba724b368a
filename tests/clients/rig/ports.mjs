// Reserves ports that a test case can bind on any loopback address, at any time.
//
// A port that the operating system assigns is known to be free on only one address. Once closed, it can be reassigned to any listener or
// outgoing connection.

import { randomInt } from "node:crypto";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";

// Linux draws from 32768 up, and other systems from 49152.
const [FIRST, END] = [20_000, 32_768];
const TRIES = 100;

/**
 * Returns whether something listens on a port. An address that the machine lacks has no listener.
 * @param {number} port
 * @param {string} host
 */
async function isTaken(port, host) {
  const server = createServer().listen(port, host);
  const error = await once(server, "listening").then(
    () => void server.close(),
    (error) => error,
  );
  return error?.code === "EADDRINUSE";
}

/** Returns a TCP port that is this process's until it ends. The UDP port of the same number is the lock, which other runs respect. */
export async function reservePort() {
  for (let tries = 0; tries < TRIES; tries++) {
    const [port, lock] = [randomInt(FIRST, END), createSocket("udp4").unref()];
    const isLocked = await once(lock.bind(port, "127.0.0.1"), "listening").catch(() => false);
    if (isLocked && !(await isTaken(port, "127.0.0.1")) && !(await isTaken(port, "::1"))) return port;
    lock.close();
  }
  throw new Error(`none of ${TRIES} ports from ${FIRST} up is free`);
}
