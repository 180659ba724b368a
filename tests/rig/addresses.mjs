// Helpers that choose the addresses on which test nodes listen. Each address is `host:port`.

import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";

/** @typedef {{ client: string, peer: string, ops: string }} Addresses */

/**
 * Addresses with port 0, so that the node gets free ports at its first start. They are unknown until it is ready.
 * @type {Addresses}
 */
export const ANY_PORTS = { client: "127.0.0.1:0", peer: "127.0.0.1:0", ops: "127.0.0.1:0" };

/** Returns the first three bytes of a random loopback address, such as `127.80.12`. */
export const loopbackNetwork = () => `127.${randomInt(64, 255)}.${randomInt(256)}`;

/**
 * Returns fixed ports on a host that only this node uses. Long runs need these: a random port can be taken while its node restarts.
 * @param {string} host
 * @returns {Addresses}
 */
export const onHost = (host) => ({ client: `${host}:7710`, peer: `${host}:7711`, ops: `${host}:7712` });

/**
 * Returns distinct TCP ports of 127.0.0.1 that were free a moment ago.
 * @param {number} count
 * @returns {Promise<number[]>}
 */
export async function freePorts(count) {
  const servers = Array.from({ length: count }, () => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => /** @type {import("node:net").AddressInfo} */ (server.address()).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return ports;
}

export const freePort = async () => Number((await freePorts(1))[0]);

/**
 * Splits an IPv4 `host:port` address into the options that `connect` takes.
 * @param {string} address
 * @returns {{ host: string, port: number }}
 */
export function split(address) {
  const [host = "", port] = address.split(":");
  return { host, port: Number(port) };
}
