// Simulates a machine with Linux namespaces that have their own interfaces, host name, /etc and disk. It has no network until it is
// plugged into one.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect } from "../../rig/waiting.mjs";
import { sh } from "./command.mjs";

/** Where each machine sees its own disk. */
export const DISK = "/run/disk";
/** The files of the real /etc that programs on a simulated machine need. */
const BORROWED = ["ld.so.cache", "passwd", "group", "protocols"];
export const LOCAL_HOSTS = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n";

export class Machine {
  /** The address at which players and operators reach this machine. */
  address = "";
  #pid = 0;
  #interfaces = 0;

  /** @param {string} name */
  constructor(name) {
    this.name = name;
    this.disk = `/run/machines/${name}`;
  }

  async boot() {
    this.write({ "nsswitch.conf": "hosts: files dns\n", "host.conf": "multi on\n", hosts: LOCAL_HOSTS });
    for (const file of BORROWED) if (existsSync(`/etc/${file}`)) copyFileSync(`/etc/${file}`, join(this.disk, "etc", file));
    const script = `
      mkdir -p ${DISK}
      mount --bind ${this.disk} ${DISK}
      echo ${this.name} > /proc/sys/kernel/hostname
      echo 0 > /proc/sys/net/ipv6/conf/default/accept_dad
      ip link set lo up
      mount --bind ${this.disk}/etc /etc
      echo up
      exec sleep infinity`;
    const holder = spawn("unshare", ["--net", "--mount", "--uts", "sh", "-ec", script], { stdio: ["ignore", "pipe", "inherit"] });
    await once(holder.stdout, "readable");
    expect(holder.stdout.read(), `${this.name} has not booted`);
    this.#pid = Number(holder.pid);
    return this;
  }

  /** The command prefix that runs a program in this machine's namespaces. */
  get wrapper() {
    return ["nsenter", `--target=${this.#pid}`, "--net", "--mount", "--uts"];
  }

  /** @param {string} script */
  sh(script) {
    return sh(script, this.wrapper);
  }

  /**
   * Writes files below /etc, and deletes those that are `null`.
   * @param {Record<string, string | null>} files
   */
  write(files) {
    for (const [name, text] of Object.entries(files)) {
      const path = join(this.disk, "etc", name);
      mkdirSync(dirname(path), { recursive: true });
      if (text === null) rmSync(path, { force: true });
      else writeFileSync(path, text);
    }
  }

  /**
   * Adds the next of `eth0`, `eth1` and so on. The machine's first address becomes its `address`.
   * @param {string} network
   * @param {string[]} addresses With the lengths of their prefixes.
   * @param {string[]} [gateways] For default routes.
   */
  async plug(network, addresses, gateways = []) {
    const device = `eth${this.#interfaces++}`;
    const port = `${device}-${this.#pid}`;
    await sh(`ip link add ${port} up master ${network} type veth peer name ${device} netns ${this.#pid}`);
    const orders = [
      `link set ${device} up`,
      ...addresses.map((address) => `address add ${address} dev ${device}`),
      ...gateways.map((gateway) => `route add default via ${gateway} dev ${device}`),
    ];
    await this.sh(orders.map((order) => `ip ${order}`).join("\n"));
    this.address ||= addresses[0].split("/")[0];
  }

  /**
   * Adds a chain of nftables.
   * @param {"filter" | "nat"} type
   * @param {"prerouting" | "input" | "output" | "postrouting"} hook
   * @param {string[]} rules
   */
  chain(type, hook, ...rules) {
    return this.sh(`nft 'table inet ${type} { chain ${hook} { type ${type} hook ${hook} priority 0; ${rules.join("; ")}; }; }'`);
  }
}
