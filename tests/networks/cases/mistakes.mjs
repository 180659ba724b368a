// Network test cases in which a new node with a common misconfiguration tries to join two serving nodes. `rookery doctor` and the node
// must name the cause in time. The new node must never be ready, and the others must stay ready and keep running matches.

import { expect, sleep } from "../../rig/waiting.mjs";
import { sh } from "../rig/command.mjs";
import { DISK } from "../rig/machine.mjs";
import { Match, playThroughKill, publish } from "../rig/match.mjs";
import { expectCluster, formCluster } from "../rig/node.mjs";
import { plain } from "../rig/platforms.mjs";
import { certify, cloneServer, copyDatabase } from "../rig/postgres.mjs";

/** @typedef {import("../rig/node.mjs").Node} Node */
/** @typedef {{ newcomer: Node, serving: Node[], names: import("../rig/name-server.mjs").NameServer }} Scene */

/**
 * @typedef {object} Mistake
 * @property {string} cause The key to set, its variable, or the word that names the cause.
 * @property {(scene: Scene) => unknown} make
 * @property {number} [exit] The code with which the node must end.
 */

/** How long the misconfigured node is observed. It is longer than the 5 s after which a node without peers starts alone. */
const WATCH_MS = 12_000;

/** @type {(settings: Record<string, string | null>) => Mistake["make"]} */
const setting =
  (settings) =>
  ({ newcomer }) =>
    newcomer.set(settings);

/** @type {(node: Node, path: string) => Node} */
const withDatabase = (node, path) => node.set({ "store.url": node.recipe.env.ROOKERY_STORE__URL.replace("/rookery?", `${path}?`) });

/** @type {Record<string, Mistake>} */
const MISTAKES = {
  "another-secret": { cause: "cluster.secret", make: setting({ "cluster.secret": "the-secret-of-another-cluster-0123456789" }) },
  "another-cluster-name": { cause: "cluster.name", make: setting({ "cluster.name": "staging" }) },
  "quoted-cluster-name": { cause: "cluster.name", make: setting({ "cluster.name": '"rookery"' }) },
  "forgotten-database": { cause: "store.url", make: setting({ "store.url": null }) },
  "copied-database": {
    cause: "store.url",
    make: ({ newcomer }) => copyDatabase("copy").then(() => withDatabase(newcomer, "/copy")),
  },
  "cloned-database-server": {
    cause: "store.url",
    make: ({ newcomer }) => cloneServer(5433).then(() => withDatabase(newcomer, ":5433/rookery")),
  },
  "cloned-machine": {
    cause: "node.name",
    exit: 64,
    async make({ newcomer, serving: [{ machine }] }) {
      await sh(`cp -a ${machine.disk}/data ${newcomer.machine.disk}/`);
      await newcomer.machine.sh(`echo ${machine.name} > /proc/sys/kernel/hostname`);
      // A clone does not see the processes of its original.
      newcomer.wrapper = ["unshare", "--pid", "--mount-proc", "--kill-child"];
    },
  },
  "address-of-the-seed": { cause: "advertise.peer", make: setting({ "advertise.peer": "10.0.0.1:7701" }) },
  "address-of-nobody": { cause: "advertise.peer", make: setting({ "advertise.peer": "10.0.0.99:7701" }) },
  "unexpanded-variable": { cause: "ROOKERY_ADVERTISE__PEER", exit: 64, make: setting({ "advertise.peer": "$(POD_IP):7701" }) },
  "listener-without-ipv6": {
    cause: "listen.peer",
    make({ newcomer, names }) {
      names.set("rookery.example.net", ["fd00::1", "fd00::2"]);
      newcomer.set({ "listen.peer": "0.0.0.0:7701", "cluster.seeds": "[]", "cluster.dns": "rookery.example.net:7701" });
    },
  },
  "listener-on-loopback": { cause: "listen.peer", make: setting({ "listen.peer": "127.0.0.1:7701" }) },
  "inbound-udp-blocked": {
    cause: "UDP",
    make: ({ newcomer }) => newcomer.machine.chain("filter", "input", "iifname eth0 udp dport 7701 drop"),
  },
  "all-udp-blocked": {
    cause: "UDP",
    async make({ newcomer: { machine } }) {
      await machine.chain("filter", "input", "iifname eth0 udp sport != 53 drop");
      await machine.chain("filter", "output", "oifname eth0 udp dport != 53 drop");
    },
  },
  "misspelt-seed": { cause: "cluster.seeds", make: setting({ "cluster.seeds": "rok-1.example.net:7701" }) },
  "misspelt-dns-name": { cause: "cluster.dns", make: setting({ "cluster.seeds": "[]", "cluster.dns": "rokery.example.net:7701" }) },
  "key-of-another-certificate": {
    cause: "tls.key",
    exit: 64,
    async make({ newcomer }) {
      for (const name of ["new", "old"]) await sh(certify(`${newcomer.machine.disk}/${name}`, "play.example.net"));
      newcomer.set({ "tls.cert": `${DISK}/new.pem`, "tls.key": `${DISK}/old.key` });
    },
  },
};

/**
 * Whether a line of output names `cause`. The hint about `listen.peer` being open for UDP blames a firewall, not that key.
 * @type {(line: string, cause: string) => boolean}
 */
const blames = (line, cause) => (cause === "UDP" ? line : line.replace("listen.peer open for UDP", "")).includes(cause);

/**
 * Returns the seconds that `rookery doctor` has taken to name the cause.
 * @param {Node} node
 * @param {string} cause
 * @param {number} withinMs
 * @param {"--json"[]} flags
 */
async function diagnose(node, cause, withinMs, ...flags) {
  const began = performance.now();
  const { code, stdout, stderr } = await node.doctor(...flags);
  const ms = performance.now() - began;
  const [command, said] = [["doctor", ...flags].join(" "), stdout + stderr];
  expect(code === 1 || code === 64, `${command} ends with ${code}:\n${said}`);
  const findings = flags.length > 0 ? JSON.stringify(JSON.parse(stdout).findings) : stdout.replace(/^ok .*/gm, "");
  expect(findings.includes(cause), `${command} has no finding about ${cause}:\n${said}`);
  expect(ms <= withinMs, `${command} has taken ${Math.round(ms)} ms`);
  return (ms / 1000).toFixed(1);
}

/**
 * Starts the newcomer, and watches all nodes. Returns the seconds that it has taken to name the cause.
 * @param {Scene} scene
 * @param {Mistake} mistake
 * @param {number} withinMs
 */
async function watch({ newcomer, serving }, { cause, exit }, withinMs) {
  const began = performance.now();
  let namedMs = 0;
  newcomer.spawn();
  for (let ms = 0; ms < WATCH_MS || !namedMs; await sleep(250)) {
    const { isOk, body } = await newcomer.probe("readyz");
    ms = performance.now() - began;
    expect(!isOk, `the newcomer is ready after ${Math.round(ms)} ms`);
    if ([body, ...newcomer.complaints].some((line) => blames(line, cause))) namedMs ||= ms;
    expect((namedMs || ms) <= withinMs, `the newcomer has not named ${cause} in time; /readyz says: ${body}`);
    for (const node of serving) {
      const { isOk, body } = await node.probe("readyz");
      expect(isOk, `${node.name} has stopped serving: ${body || node.exit}`);
    }
  }
  if (exit) expect(newcomer.exit === exit, `the newcomer has ended with ${newcomer.exit} instead of ${exit}`);
  return (namedMs / 1000).toFixed(1);
}

/**
 * @param {import("../rig/site.mjs").Site} site
 * @returns {Promise<Scene>}
 */
async function serve(site) {
  const { nodes, names } = await plain(4, 6)(site);
  // The serving nodes do not look for the newcomer, which would mend a misspelt seed.
  for (const node of nodes) node.set({ "cluster.seeds": "10.0.0.1:7701,10.0.0.2:7701" });
  const serving = nodes.slice(0, 2);
  await formCluster(serving);
  return { serving, newcomer: nodes[2], names };
}

/** @type {(mistake: Mistake) => import("../cases.mjs").Case} */
const beside = (mistake) => async (site) => {
  const scene = await serve(site);
  await mistake.make(scene);
  const { promptMs } = site.options;
  const before = await diagnose(scene.newcomer, mistake.cause, promptMs);
  const byNode = await watch(scene, mistake, promptMs);
  const after = await diagnose(scene.newcomer, mistake.cause, promptMs, "--json");
  await expectCluster(scene.serving);
  await publish(scene.serving[0]);
  await Match.open(scene.serving[0], scene.serving);
  return `doctor ${before} s, the node ${byNode} s, doctor beside it ${after} s`;
};

/** @type {import("../cases.mjs").Cases} */
export const mistakes = {
  ...Object.fromEntries(Object.entries(MISTAKES).map(([name, mistake]) => [name, beside(mistake)])),
  /**
   * The new node is behind a firewall that admits only replies to its own packets. That is enough to play, so only `rookery doctor`
   * objects.
   */
  async "stateful-firewall"(site) {
    const { newcomer, serving } = await serve(site);
    await newcomer.machine.chain("filter", "input", "iifname eth0 meta l4proto udp ct state new drop");
    const before = await diagnose(newcomer, "UDP", site.options.promptMs);
    await formCluster([newcomer, ...serving]);
    await playThroughKill([newcomer, ...serving]);
    return `doctor ${before} s`;
  },
};
