// The scenarios that lose no write, and must raise no alarm.

import { sleep, until } from "../../rig/waiting.mjs";
import { Postgres } from "../rig/postgres.mjs";
import { Account } from "./account.mjs";
import { calm, connections, writing } from "./judge.mjs";

const HANG_MS = 30_000;

async function endCalmly(stage, ...checks) {
  const since = Date.now();
  await stage.watch(since);
  return { since, ...(await stage.end()), checks: [calm, writing, ...checks] };
}

export async function switchover(stage) {
  const { standby } = await stage.addStandby();
  stage.useHosts(standby);
  await stage.begin();
  await stage.primary.shutDown();
  await stage.promote(standby);
  return endCalmly(stage);
}

export async function dumpWithNodesStopped(stage) {
  const { site, studio, races } = stage;
  const copy = await new Postgres(site, "copy").startEmpty();
  await stage.useProxies();
  await stage.begin();
  await races.finish();
  await studio.drain();
  await copy.restoreDumpOf(stage.primary);
  stage.primary = copy;
  await studio.start(studio.nodes);
  await races.open(studio.nodes[0], "replicated");
  return endCalmly(stage);
}

export async function dumpWithWritesFrozen(stage) {
  const old = stage.primary;
  const copy = await new Postgres(stage.site, "copy").startEmpty();
  await stage.useProxies();
  await stage.begin();
  await old.set("default_transaction_read_only", "on");
  await old.disconnect();
  await copy.restoreDumpOf(old);
  stage.primary = copy;
  await old.shutDown();
  return endCalmly(stage);
}

/**
 * The scenario in which every commit waits for a frozen synchronous standby. The database server tells the nodes apart by the addresses of
 * their proxies.
 */
export async function hangingStandby(stage) {
  const { primary, studio } = stage;
  const { standby } = await stage.addStandby();
  await primary.set("synchronous_standby_names", "*");
  await until("the standby is synchronous", () => primary.count("pg_stat_replication where sync_state = 'sync'"));
  const proxies = await stage.useProxies();
  await stage.begin();

  const query = "select client_addr, wait_event from pg_stat_activity where usename = 'rookery' and backend_type = 'client backend'";
  const [processes, signIns] = [studio.nodes.map(({ name }) => ({ node: name, most: 0, hasWaited: false })), []];
  standby.signal("SIGSTOP");
  for (const end = Date.now() + HANG_MS; Date.now() < end; await sleep(1000)) {
    signIns.push(Promise.allSettled(studio.nodes.map(Account.open)));
    const rows = await primary.rows(query);
    for (const [at, held] of processes.entries()) {
      const own = rows.filter(({ client_addr }) => client_addr === proxies[at].host);
      held.most = Math.max(held.most, own.length);
      held.hasWaited ||= own.some(({ wait_event }) => wait_event === "SyncRep");
    }
  }
  standby.signal("SIGCONT");
  const [run] = await Promise.all([endCalmly(stage, connections), ...signIns]);
  return { ...run, processes };
}
