// The surroundings of one case: networks, name servers, a database and machines.
// The case's own namespace has an address on each network, where it serves names and the database. It routes nothing between them.

import { readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { sh } from "./command.mjs";
import { Machine } from "./machine.mjs";
import { NameServer } from "./name-server.mjs";
import { Node } from "./node.mjs";
import { DATABASE_CERTIFICATE, startPostgres } from "./postgres.mjs";

/**
 * @typedef {object} Options
 * @property {string} binary
 * @property {string} released The binary of the last release.
 * @property {string} logs A folder for the case's logs.
 * @property {number} promptMs How long something may take that is promised within 10 s.
 */

export class Site {
  /** @type {Node[]} */
  nodes = [];

  /** @param {Options} options */
  constructor(options) {
    this.options = options;
  }

  /** Sets up the site's /run, loopback and PostgreSQL. Only a process with its own namespaces may call this. */
  async open() {
    await sh("mount -t tmpfs -o mode=755 site /run; ip link set lo up; echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad");
    await startPostgres();
  }

  /**
   * @param {string} name
   * @param {string[]} addresses The site's own, with the lengths of their prefixes.
   */
  async network(name, ...addresses) {
    // Without an address of its own a bridge changes it as machines are plugged in.
    const bridge = `ip link add ${name} up address 02:00:00:00:00:01 type bridge`;
    await sh([bridge, ...addresses.map((address) => `ip address add ${address} dev ${name}`)].join("\n"));
  }

  /** @param {string} address The site takes it too. */
  async nameServer(address, port = 53) {
    await sh(`ip address replace ${address} dev lo ${isIPv6(address) ? "nodad" : ""}`);
    return new NameServer().listen(address, port);
  }

  /** @param {string} name */
  async machine(name) {
    const machine = await new Machine(name).boot();
    machine.write({ "ssl/certs/ca-certificates.crt": readFileSync(DATABASE_CERTIFICATE, "utf8") });
    return machine;
  }

  /**
   * Returns a node that does not run yet.
   * @param {Machine} machine
   * @param {import("./recipes.mjs").Recipe} recipe
   */
  node(machine, recipe) {
    const node = new Node(machine, recipe, this.options);
    this.nodes.push(node);
    return node;
  }
}
