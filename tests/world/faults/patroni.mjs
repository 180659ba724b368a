// Runs PostgreSQL under Patroni and etcd, with a synchronous standby that every commit must reach.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../../rig/waiting.mjs";
import { ACCESS, PASSWORD, PORT, Postgres, SETTINGS } from "../rig/postgres.mjs";

const API_PORT = 7721;
/** Patroni's cluster settings. A `ttl` of 20 s is the minimum that newer versions of Patroni accept. */
const POLICY = { ttl: 20, loop_wait: 1, retry_timeout: 9, synchronous_mode: true, synchronous_mode_strict: true };

async function startEtcd(site) {
  const host = site.host();
  const [clients, peers] = [PORT, API_PORT].map((port) => `http://${host}:${port}`);
  const flags = {
    "data-dir": site.folder("etcd"),
    "listen-client-urls": clients,
    "advertise-client-urls": clients,
    "listen-peer-urls": peers,
    "initial-advertise-peer-urls": peers,
    "initial-cluster": `default=${peers}`,
  };
  site.serve("etcd", "etcd", ...Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`));
  await until("etcd answers", async () => (await fetch(`${clients}/health`)).ok);
  return `${host}:${PORT}`;
}

function configuration({ name, host, home, data }, etcd) {
  const at = (port) => ({ listen: `${host}:${port}`, connect_address: `${host}:${port}` });
  const user = (username) => ({ username, password: PASSWORD });
  return {
    scope: "world",
    name,
    etcd3: { host: etcd },
    restapi: { ...at(API_PORT), authentication: user("patroni") },
    watchdog: { mode: "off" },
    bootstrap: { dcs: POLICY, initdb: ["no-sync", { encoding: "UTF8" }, { locale: "C" }] },
    postgresql: {
      ...at(PORT),
      data_dir: data,
      pgpass: join(home, "pgpass"),
      authentication: { superuser: user("postgres"), replication: user("replicator") },
      parameters: SETTINGS,
      pg_hba: ACCESS,
      basebackup: ["no-sync", { checkpoint: "fast" }],
    },
  };
}

async function ask({ host }, path, body) {
  const headers = { authorization: `Basic ${btoa(`patroni:${PASSWORD}`)}` };
  const request = { method: body ? "POST" : "GET", headers, body: JSON.stringify(body), signal: AbortSignal.timeout(60_000) };
  const response = await fetch(`http://${host}:${API_PORT}/${path}`, request);
  return { ok: response.ok, text: await response.text() };
}

export class Patroni {
  /** The member that was last seen as the primary. */
  primary;
  #agents = new Map();

  constructor(site, size) {
    this.site = site;
    this.members = Array.from({ length: size }, (_, at) => new Postgres(site, `postgres-${at + 1}`));
  }

  async start() {
    const etcd = await startEtcd(this.site);
    for (const member of this.members) {
      // JSON is YAML.
      const file = join(member.home, "patroni.yml");
      writeFileSync(file, JSON.stringify(configuration(member, etcd)));
      this.#agents.set(member, this.site.serve(member.name, "patroni", file));
    }
    await this.#awaitSuccessor();
    await this.primary.createGame();
  }

  async switchOver() {
    const body = { leader: this.primary.name, candidate: (await this.#find("synchronous")).name };
    await Promise.all([ask(this.primary, "switchover", body), this.#awaitSuccessor()]);
  }

  /** Kills the primary with its Patroni, as the loss of its machine would. It stays dead. */
  async killPrimary() {
    await this.#find("synchronous");
    this.#agents.get(this.primary).kill("SIGKILL");
    this.#agents.delete(this.primary);
    this.primary.kill();
    await this.#awaitSuccessor();
  }

  /** Resolves when another member is the primary, and can commit. */
  async #awaitSuccessor() {
    this.primary = await this.#find("primary");
    await until("a standby is synchronous", () => this.primary.administer("select 1 from pg_stat_replication where sync_state = 'sync'"));
  }

  /** Waits for a member in this role, other than the last primary. */
  #find(role) {
    const others = [...this.#agents.keys()].filter((member) => member !== this.primary);
    const inRole = async (member) => ((await ask(member, role)).ok ? member : Promise.reject());
    return until(`Patroni has another ${role} member`, () => Promise.any(others.map(inRole)));
  }
}
