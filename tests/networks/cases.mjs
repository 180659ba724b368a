// Collects all network test cases under names such as `platforms/swarm`.

import { addresses } from "./cases/addresses.mjs";
import { mistakes } from "./cases/mistakes.mjs";
import { names } from "./cases/names.mjs";
import { doctor, platforms } from "./cases/platforms.mjs";
import { released } from "./cases/released.mjs";

/** @typedef {(site: import("./rig/site.mjs").Site) => Promise<unknown>} Case It throws when it fails, and may return a remark. */
/** @typedef {Record<string, Case>} Cases */

export const CASES = new Map(
  Object.entries({ addresses, mistakes, platforms, doctor, released, names }).flatMap(([group, cases]) =>
    Object.entries(cases).map(([name, run]) => [`${group}/${name}`, run]),
  ),
);

/** The cases of a short run: each platform, and the most distinct cases of each other group but `released`. */
export const SHORT = [
  "addresses/all-change",
  "addresses/own-name-on-loopback",
  "mistakes/another-secret",
  "mistakes/copied-database",
  "mistakes/cloned-machine",
  "mistakes/address-of-the-seed",
  "mistakes/stateful-firewall",
  "platforms/nat",
  "platforms/compose",
  "platforms/swarm",
  "platforms/fly",
  "platforms/kubernetes-ipv6",
  "doctor/plain",
  "names/hosts-with-dead-server",
  "names/private-server-before-a-faster-one",
  "names/srv-with-underscored-target",
  "names/thirty-hang",
];
