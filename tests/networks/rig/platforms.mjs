// Imitates the addresses, routes, name servers and files in /etc that each platform gives to three nodes. No node runs yet.

import { isIPv6 } from "node:net";
import { LOCAL_HOSTS } from "./machine.mjs";
import { DATABASE_HOST } from "./postgres.mjs";
import * as recipes from "./recipes.mjs";

/** @typedef {import("./site.mjs").Site} Site */
/** @typedef {import("./node.mjs").Node} Node */
/** @typedef {import("./machine.mjs").Machine} Machine */
/** @typedef {(site: Site) => Promise<{ nodes: Node[], names: import("./name-server.mjs").NameServer }>} Platform */
/** @typedef {4 | 6} Family */

/** The addresses of the gateway and the name server on the network of plain machines. Machine N has 10.0.0.N and fd00::N. */
export const LAN = { gateway: "10.0.0.254", nameServer: "10.0.0.53" };

/** @type {<T>(make: (number: number) => Promise<T>) => Promise<T[]>} */
const three = (make) => Promise.all([1, 2, 3].map(make));

/** @type {(nodes: Node[]) => string[]} */
const running = (nodes) => nodes.filter(({ pid }) => pid).map(({ machine }) => machine.address);

/** @param {Site} site */
async function lan(site) {
  await site.network("lan", `${LAN.gateway}/24`, "fd00::fe/64");
  return (await site.nameServer(LAN.nameServer)).set(DATABASE_HOST, [LAN.gateway]);
}

/**
 * A Debian machine, whose /etc/hosts gives its own name an address on loopback.
 * @param {Site} site
 * @param {number} number
 */
async function debian(site, number) {
  const machine = await site.machine(`rook-${number}`);
  const hosts = `${LOCAL_HOSTS}127.0.1.1 rook-${number}.example.net rook-${number}\n`;
  machine.write({ hosts, "resolv.conf": `search example.net\nnameserver ${LAN.nameServer}\n` });
  return machine;
}

/** @type {(...families: Family[]) => Platform} */
export const plain =
  (...families) =>
  async (site) => {
    const names = await lan(site);
    const nodes = await three(async (number) => {
      const machine = await debian(site, number);
      const addresses = families.map((family) => (family === 4 ? `10.0.0.${number}/24` : `fd00::${number}/64`));
      const gateways = families.map((family) => (family === 4 ? LAN.gateway : "fd00::fe"));
      await machine.plug("lan", addresses, gateways);
      return site.node(machine, recipes.plain());
    });
    return { nodes, names };
  };

/**
 * Imitates machines behind NAT. Each machine is 192.168.1.2 behind a router of its own, which has the address of a plain machine. The
 * router forwards `peerPort` to
 * 7701. With `hairpin` it also does that for the machine itself, as clouds do.
 * @type {(how: { peerPort: number, hairpin: boolean }) => Platform}
 */
export const behindNat =
  ({ peerPort, hairpin }) =>
  async (site) => {
    const names = await lan(site);
    const nodes = await three(async (number) => {
      const [router, machine] = await Promise.all([site.machine(`router-${number}`), debian(site, number)]);
      await site.network(`home${number}`);
      await router.plug("lan", [`10.0.0.${number}/24`]);
      await router.plug(`home${number}`, ["192.168.1.1/24"]);
      await router.sh("echo 1 > /proc/sys/net/ipv4/ip_forward");
      const arriving = `${hairpin ? "" : "iifname eth0"} ip daddr ${router.address}`;
      await router.chain(
        "nat",
        "prerouting",
        `${arriving} udp dport ${peerPort} dnat ip to 192.168.1.2:7701`,
        `${arriving} tcp dport { 7700, 7702 } dnat ip to 192.168.1.2`,
      );
      await router.chain("nat", "postrouting", `ip saddr 192.168.1.2 snat ip to ${router.address} random`);
      await machine.plug(`home${number}`, ["192.168.1.2/24"], ["192.168.1.1"]);
      machine.address = router.address;
      return site.node(machine, recipes.plain());
    });
    return { nodes, names };
  };

/**
 * Creates a machine that imitates a Docker container: it has no IPv6, and asks a name server on its own loopback.
 * @param {Site} site
 * @param {string} hostname
 * @param {string} nameServer
 */
async function dockerContainer(site, hostname, nameServer) {
  const machine = await site.machine(hostname);
  await machine.sh("echo 1 > /proc/sys/net/ipv6/conf/default/disable_ipv6; echo 1 > /proc/sys/net/ipv4/conf/all/route_localnet");
  await machine.chain("nat", "output", `ip daddr 127.0.0.11 dnat ip to ${nameServer}`);
  await machine.chain("nat", "postrouting", `ip daddr ${nameServer} masquerade`);
  machine.write({ "resolv.conf": "nameserver 127.0.0.11\noptions ndots:0\n" });
  return machine;
}

/** @param {Machine} machine */
const nameInHosts = (machine) => machine.write({ hosts: `${LOCAL_HOSTS}${machine.address} ${machine.name}\n` });

/** @type {Platform} */
export async function compose(site) {
  await site.network("project", "172.18.0.1/16");
  const names = (await site.nameServer("172.18.0.53")).set("store", ["172.18.0.1"]);
  const services = recipes.compose();
  const nodes = await three(async (number) => {
    const { hostname, recipe } = services[number - 1];
    const machine = await dockerContainer(site, hostname, "172.18.0.53");
    await machine.plug("project", [`172.18.0.${number + 2}/16`], ["172.18.0.1"]);
    nameInHosts(machine);
    return site.node(machine, recipe);
  });
  for (const name of services.flatMap((service) => service.names))
    names.set(name, () => running(nodes.filter((_, at) => services[at].names.includes(name))));
  return { nodes, names };
}

/**
 * Imitates Docker Swarm. Tasks share an overlay network. Their default routes lead to their hosts' bridges, on which they all have the
 * same address.
 * @type {Platform}
 */
export async function swarm(site) {
  await site.network("overlay", "10.0.1.1/24");
  const names = (await site.nameServer("10.0.1.53")).set(DATABASE_HOST, ["10.0.1.1"]);
  const nodes = await three(async (slot) => {
    const { hostname, recipe } = recipes.swarm(slot);
    const machine = await dockerContainer(site, hostname, "10.0.1.53");
    await machine.plug("overlay", [`10.0.1.${slot + 2}/24`]);
    await site.network(`gwbridge${slot}`);
    await machine.plug(`gwbridge${slot}`, ["172.18.0.3/16"], ["172.18.0.1"]);
    nameInHosts(machine);
    return site.node(machine, recipe);
  });
  names.set(`tasks.${recipes.swarm(1).service}`, async () => {
    const checks = await Promise.all(nodes.map((node) => node.probe("healthz")));
    return running(nodes.filter((_, at) => checks[at].isOk));
  });
  return { nodes, names };
}

/**
 * Imitates Fly.io. Machines share a private IPv6 network. The source addresses of their default routes are reachable only by the proxy.
 * @type {Platform}
 */
export async function fly(site) {
  /** @param {number} number */
  const privateAddress = (number) => `fdaa:0:18:a7b:7d:${number}:b83b:2`;
  await site.network("private", "fdaa::1/16", "fdaa::3/16");
  const names = (await site.nameServer("fdaa::3")).set(DATABASE_HOST, ["fdaa::1"]);
  const nodes = await three(async (number) => {
    const machine = await site.machine(`148e21ea7e${number}d89`);
    const [v4, v6] = [`172.19.${number}.`, `2001:db8:${number}::`];
    await site.network(`host${number}`, `${v4}1/29`, `${v6}1/64`);
    await machine.plug(`host${number}`, [`${v4}2/29`, `${v6}2/64`], [`${v4}1`, `${v6}1`]);
    await machine.plug("private", [`${privateAddress(number)}/16`]);
    const hosts = `${LOCAL_HOSTS}${machine.address} ${machine.name}\n${privateAddress(number)} fly-local-6pn\n`;
    machine.write({ hosts, "resolv.conf": "nameserver fdaa::3\n" });
    return site.node(machine, recipes.fly().recipe);
  });
  names.set(`${recipes.fly().app}.internal`, () => nodes.flatMap(({ pid }, at) => (pid ? [privateAddress(at + 1)] : [])));
  return { nodes, names };
}

/**
 * Imitates Kubernetes with these IP families. The first is the family of `status.podIP` and of the headless service, which names all pods,
 * ready or not.
 * @type {(...families: Family[]) => Platform}
 */
export const kubernetes =
  (...families) =>
  async (site) => {
    const prefixes = families.map((family) => (family === 4 ? "10.244.0." : "fd00:10::"));
    /** @param {number} host */
    const addresses = (host) => prefixes.map((prefix) => `${prefix}${host}/${isIPv6(prefix) ? 64 : 24}`);
    const gateways = prefixes.map((prefix) => `${prefix}1`);
    const nameServer = families[0] === 4 ? "10.96.0.10" : "fd00:96::a";
    await site.network("pods", ...addresses(1));
    const names = (await site.nameServer(nameServer)).set(DATABASE_HOST, [gateways[0]]);
    const pods = [0, 1, 2].map((ordinal) => recipes.kubernetes(ordinal, `${prefixes[0]}${10 + ordinal}`));
    const nodes = await three(async (number) => {
      const { hostname, recipe } = pods[number - 1];
      const machine = await site.machine(hostname);
      await machine.plug("pods", addresses(9 + number), gateways);
      nameInHosts(machine);
      const search = "search default.svc.cluster.local svc.cluster.local cluster.local";
      machine.write({ "resolv.conf": `${search}\nnameserver ${nameServer}\noptions ndots:5\n` });
      return site.node(machine, recipe);
    });
    names.set(`${pods[0].service}.default.svc.cluster.local`, () => nodes.map(({ machine }) => machine.address));
    return { nodes, names };
  };
