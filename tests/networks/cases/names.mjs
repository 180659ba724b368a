// Network test cases for name resolution. A node must join through any name that `getent` resolves on its machine, and through SRV
// records. A look-up that hangs must delay nothing.

import { readFileSync } from "node:fs";
import { expect, inTime, sleep } from "../../rig/waiting.mjs";
import { run } from "../rig/command.mjs";
import { formCluster, until } from "../rig/node.mjs";
import { LAN, plain } from "../rig/platforms.mjs";

/** @typedef {import("../rig/name-server.mjs").NameServer} NameServer */
/** @typedef {import("../rig/node.mjs").Node} Node */
/** @typedef {import("../rig/name-server.mjs").Entry} Entry */

/**
 * How the newcomer's machine finds the seed. The name server `DNS` has the records, and `OTHER` has none.
 * @typedef {object} Setup
 * @property {string} [name] What the newcomer is given; `NAME` by default.
 * @property {Record<string, string | null>} [etc] Files in place of Debian's.
 * @property {Record<string, Entry[]>} [records] By default `NAME` is the seed. With a file `hosts` there are none.
 * @property {NameServer["fault"]} [fault] The fault of the name server `DNS`.
 * @property {NameServer["fault"]} [otherFault] The fault of the name server `OTHER`.
 * @property {Record<string, string>} [env]
 */

const [SEED, SEED_IPV6, NOBODY] = ["10.0.0.1", "fd00::1", "10.0.0.99"];
const [DNS, DNS_IPV6, OTHER] = [LAN.nameServer, "fd00:53::1", "10.0.0.54"];
const NAME = "seed.example.net";
const JOIN_MS = 30_000;

/** @type {(...lines: string[]) => string} */
const text = (...lines) => lines.map((line) => `${line}\n`).join("");
/** @type {(...lines: string[]) => Record<string, string>} */
const hosts = (...lines) => ({ hosts: text("127.0.0.1 localhost", ...lines) });
/** @type {(...lines: string[]) => Record<string, string>} */
const resolv = (...lines) => ({ "resolv.conf": text(...lines) });
/** @type {(...lines: string[]) => Record<string, string>} */
const askDns = (...lines) => resolv(`nameserver ${DNS}`, ...lines);
/** @type {(...lines: string[]) => Record<string, string>} */
const askOtherFirst = (...lines) => resolv(`nameserver ${OTHER}`, `nameserver ${DNS}`, ...lines);
/** @type {(sources: string) => Record<string, string>} */
const nsswitch = (sources) => ({ "nsswitch.conf": text(`hosts: ${sources}`) });
/** @type {NameServer["fault"]} */
const silent = () => "silent";
/** @type {(ms: number) => NameServer["fault"]} */
const slow = (ms) => () => sleep(ms, /** @type {const} */ (false));

const IN_HOSTS = hosts(`${SEED} ${NAME}`);
const LONG = ["a", "b", "c", "d"].map((letter) => `${`${letter.repeat(60)}.`.repeat(2)}example.net`);

/** @type {Record<string, Setup>} */
const SETUPS = {
  "hosts-with-empty-resolv-conf": { etc: { ...IN_HOSTS, ...resolv() } },
  "hosts-without-resolv-conf": { etc: { ...IN_HOSTS, "resolv.conf": null } },
  "hosts-with-dead-server": { name: "seed", etc: { ...hosts(`${SEED} seed`), ...askDns("search a.example b.example") }, fault: silent },
  "hosts-in-capitals": { name: "seed.EXAMPLE.net", etc: hosts(`${SEED} SEED.Example.Net`) },
  "hosts-alias": { name: "third", etc: hosts(`${SEED}\tfirst.example.net  second\tthird # the seed`) },
  "hosts-on-several-lines": { etc: hosts(`${NOBODY} ${NAME}`, `fd00::99 ${NAME}`, `${SEED} ${NAME}`) },
  "hosts-with-odd-lines": { etc: { hosts: `nonsense\n300.1.1.1 x\nfe80::1%eth0 y\n# é\n\n  ${SEED} bad..name ${NAME}\r\n` } },
  "hosts-without-last-newline": { etc: { hosts: `${SEED} ${NAME}` } },
  "hosts-ipv6": { etc: hosts(`${SEED_IPV6} ${NAME}`) },
  "hosts-underscore": { name: "game_seed_1", etc: hosts(`${SEED} game_seed_1`) },
  "hosts-before-dns": { etc: IN_HOSTS, records: { [NAME]: [NOBODY] } },
  "dns-before-hosts": { etc: { ...hosts(`${NOBODY} ${NAME}`), ...nsswitch("dns files") }, records: { [NAME]: [SEED] } },
  "hosts-after-nxdomain": { etc: { ...IN_HOSTS, ...nsswitch("dns files") } },
  "dns-only": { etc: { ...hosts(`${NOBODY} ${NAME}`), ...nsswitch("dns") }, records: { [NAME]: [SEED] } },
  "nsswitch-with-modules": { etc: nsswitch("files mdns4_minimal [NOTFOUND=return] resolve [!UNAVAIL=return] systemd dns") },
  "no-nsswitch-conf": { etc: { "nsswitch.conf": null } },

  capitals: { name: "SEED.Example.NET" },
  "trailing-dot": { name: `${NAME}.`, records: { [NAME]: [SEED], [`${NAME}.example.net`]: [NOBODY] }, etc: askDns("search example.net") },
  underscore: { name: "tasks.game_rookery", records: { "tasks.game_rookery": [SEED] } },
  "leading-digit": { name: "10-0-0-1.default.pod", records: { "10-0-0-1.default.pod": [SEED] } },
  "double-hyphen": { name: "eu--seed.example.net", records: { "eu--seed.example.net": [SEED] } },
  "domain-local": { name: "seed.corp.local", records: { "seed.corp.local": [SEED] } },
  "short-address": { name: "10.1", records: {} },
  "only-aaaa": { records: { [NAME]: [SEED_IPV6] } },
  "dead-aaaa": { records: { [NAME]: ["fd00::99", SEED] } },
  "cname-chain": { records: { [NAME]: ["a.example.org"], "a.example.org": ["b_1.example.com"], "b_1.example.com": [SEED] } },
  "answer-too-long-for-udp": { records: Object.fromEntries([NAME, ...LONG].map((name, at) => [name, [LONG[at] ?? SEED]])) },

  search: { name: "seed", etc: askDns("search example.org example.net") },
  domain: { name: "seed", etc: askDns("domain example.net") },
  "last-search-line": { name: "seed", etc: askDns("domain example.org", "search example.com", "search example.net") },
  "search-with-root": { etc: askDns("search .") },
  "search-with-underscore": { name: "seed", etc: askDns("search game_default"), records: { "seed.game_default": [SEED] } },
  "many-search-domains": {
    name: "seed",
    etc: askDns(`search ${Array.from({ length: 30 }, (_, at) => `zone-${at}.example.org`).join(" ")} example.net`),
  },
  "search-from-environment": { name: "seed", etc: askDns(), env: { LOCALDOMAIN: "example.net" } },
  "servfail-in-search": {
    name: "seed",
    etc: askDns("search example.org example.net"),
    fault: ({ name }) => name.endsWith(".org") && "SERVFAIL",
  },
  "ndots-5": { name: "seed.eu", etc: askDns("search svc", "options ndots:5"), records: { "seed.eu.svc": [SEED], "seed.eu": [NOBODY] } },
  "ndots-0": { name: "seed", etc: askDns("search svc", "options ndots:0"), records: { seed: [SEED], "seed.svc": [NOBODY] } },

  "private-server-before-a-faster-one": { etc: askDns(`nameserver ${OTHER}`), fault: slow(300) },
  "first-server-silent": { etc: askOtherFirst(), otherFault: silent },
  "first-server-silent-with-search": { name: "seed", etc: askOtherFirst("search example.org example.net"), otherFault: silent },
  "first-server-closed": { etc: resolv(`nameserver ${LAN.gateway}`, `nameserver ${DNS}`) },
  "first-server-fails": { etc: askOtherFirst(), otherFault: () => "SERVFAIL" },
  "first-server-refuses": { etc: askOtherFirst(), otherFault: () => "REFUSED" },
  "server-on-ipv6": { etc: resolv(`nameserver ${DNS_IPV6}`) },
  "aaaa-dropped": { fault: ({ type }) => type === "AAAA" && "silent" },
  "aaaa-fails": { fault: ({ type }) => type === "AAAA" && "SERVFAIL" },
  "aaaa-nxdomain": { fault: ({ type }) => type === "AAAA" && "NXDOMAIN" },
  "always-truncated": { fault: ({ transport }) => transport === "udp" && "truncated" },
  "option-rotate": { etc: askOtherFirst("options rotate"), otherFault: () => "REFUSED" },
  "option-timeout": { etc: askDns("options timeout:10 attempts:1"), fault: slow(7000) },
  "option-use-vc": { etc: askDns("options use-vc"), fault: ({ transport }) => transport === "udp" && "silent" },
  "option-single-request": { etc: askDns("options single-request single-request-reopen edns0 trust-ad") },
  "resolv-conf-with-odd-lines": {
    etc: resolv("; é", "lookup file bind", "nameserver", "nameserver dns.example", "options x ndots:y", `nameserver\t${DNS} # ours`),
  },
};

/**
 * Starts the seed node, which has no seeds of its own. The newcomer has no seeds yet, and neither needs a name to find the database.
 * @param {import("../rig/site.mjs").Site} site
 * @param {Setup} setup
 */
async function prepare(site, { etc = {}, records = etc.hosts ? {} : { [NAME]: [SEED] }, fault, otherFault, env }) {
  const { nodes, names } = await plain(4, 6)(site);
  const [seed, newcomer] = nodes;
  for (const node of nodes) node.set({ "cluster.seeds": "[]", "store.url": `postgres://rookery@${LAN.gateway}/rookery` });
  await formCluster([seed]);
  const [other, onIpv6] = [await site.nameServer(OTHER), await site.nameServer(DNS_IPV6)];
  for (const [name, entries] of Object.entries(records)) for (const server of [names, onIpv6]) server.set(name, entries);
  if (fault) names.fault = fault;
  if (otherFault) other.fault = otherFault;
  newcomer.machine.write(etc);
  Object.assign(newcomer.recipe.env, env);
  return { seed, newcomer, names };
}

/**
 * Waits until the new node has joined the seed. Checks that it found the seed by its name, and that a static binary has loaded no library
 * for that.
 * @param {{ seed: Node, newcomer: Node }} nodes
 * @param {number} withinMs
 */
async function joins({ seed, newcomer }, withinMs) {
  await formCluster([seed, newcomer], withinMs);
  const found = (await newcomer.view()).sources.flatMap(({ addresses = [] }) => addresses.map(({ address }) => address));
  expect(found.includes(`${SEED}:7701`) || found.includes(`[${SEED_IPV6}]:7701`), `the newcomer has looked up only: ${found}`);
  const isStatic = !(await run(["ldd", newcomer.binary])).stdout.includes("libc.");
  const libraries = readFileSync(`/proc/${newcomer.pid}/maps`, "utf8").match(/\S+\.so\b/g);
  expect(!isStatic || !libraries, `the static binary has loaded ${libraries}`);
}

/** @type {(setup: Setup) => import("../cases.mjs").Case} */
const asGetent = (setup) => async (site) => {
  const { name = NAME, env } = setup;
  const nodes = await prepare(site, setup);
  const began = performance.now();
  const { stdout } = await run([...nodes.newcomer.machine.wrapper, "getent", "ahosts", name], env);
  const found = stdout.split(/\s+/);
  expect(found.includes(SEED) || found.includes(SEED_IPV6), `getent does not find the seed either: ${stdout}`);
  nodes.newcomer.set({ "cluster.seeds": `${name}:7701` });
  await joins(nodes, JOIN_MS + 2 * Math.round(performance.now() - began));
};

/**
 * Builds a case in which the seed's name resolves only after `change`, which is applied once a look-up has failed.
 * @type {(setup: Setup, change: (machine: Node["machine"], names: NameServer) => unknown) => import("../cases.mjs").Case}
 */
const afterChange = (setup, change) => async (site) => {
  const { seed, newcomer, names } = await prepare(site, setup);
  newcomer.set({ "cluster.seeds": `${NAME}:7701` }).spawn();
  await until("the newcomer complains of the name", () => newcomer.complaints.some((line) => line.includes(NAME)));
  change(newcomer.machine, names);
  await joins({ seed, newcomer }, JOIN_MS);
};

/**
 * Builds a case in which the node finds its seed through `cluster.dns`. The records are on the machine's name server or, if `port` is
 * given, on another one that only `cluster.dns_resolver` names.
 * @type {(dns: string, records: Record<string, Entry[]>, port?: number) => import("../cases.mjs").Case}
 */
const byDns = (dns, records, port) => async (site) => {
  const nodes = await prepare(site, { records: port ? {} : records });
  nodes.newcomer.set({ "cluster.dns": dns });
  if (port) {
    const registry = await site.nameServer(OTHER, port);
    for (const [name, entries] of Object.entries(records)) registry.set(name, entries);
    nodes.newcomer.set({ "cluster.dns_resolver": `${OTHER}:${port}` });
  }
  await joins(nodes, JOIN_MS);
};

/**
 * Builds a case in which the look-ups of `count` seeds before the good one hang. The system's resolver waits 150 s for each.
 * @type {(count: number) => import("../cases.mjs").Case}
 */
const besideHanging = (count) => async (site) => {
  const etc = askDns("options timeout:30 attempts:5");
  const { seed, newcomer, names } = await prepare(site, { etc, fault: ({ name }) => name.startsWith("hanging") && "silent" });
  const hanging = Array.from({ length: count }, (_, at) => `hanging-${at}.example.net:7701`);
  newcomer.set({ "cluster.seeds": [...hanging, `${NAME}:7701`].join() });
  await joins({ seed, newcomer }, site.options.promptMs);
  await until("a look-up hangs", () => names.asked.some(({ name }) => name.startsWith("hanging")));
  const exit = await inTime(site.options.promptMs, newcomer.end("SIGTERM"));
  expect(exit === 0, `the newcomer has stopped with ${exit}`);
};

const SERVICE = "_rookery._udp.example.net";
/** @type {(...targets: string[]) => Record<string, Entry[]>} */
const service = (...targets) => ({ [SERVICE]: targets.map((target) => ({ target, port: 7701 })), [targets[targets.length - 1]]: [SEED] });

/** @type {import("../cases.mjs").Cases} */
export const names = {
  ...Object.fromEntries(Object.entries(SETUPS).map(([name, setup]) => [name, asGetent(setup)])),
  "hosts-changes": afterChange({ records: {} }, (machine) => machine.write(IN_HOSTS)),
  "resolv-conf-changes": afterChange({ etc: resolv(`nameserver ${OTHER}`) }, (machine) => machine.write(askDns())),
  "resolv-conf-appears": afterChange({ etc: { "resolv.conf": null } }, (machine) => machine.write(askDns())),
  "record-appears": afterChange({ records: {} }, (_, names) => names.set(NAME, [SEED])),
  srv: byDns(SERVICE, service(NAME)),
  "srv-with-underscored-target": byDns(SERVICE, service("game_rookery.1.game_default")),
  "srv-with-dead-target": byDns(SERVICE, service("gone.example.net", NAME)),
  "own-resolver": byDns("rookery.service.consul:7701", { "rookery.service.consul": [SEED] }, 8600),
  "own-resolver-with-underscore": byDns("tasks.game_rookery:7701", { "tasks.game_rookery": [SEED] }, 8600),
  "own-resolver-with-srv": byDns(SERVICE, service("rook_1.node.dc1.consul"), 8600),
  "one-hangs": besideHanging(1),
  "thirty-hang": besideHanging(30),
};
