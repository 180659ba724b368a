// The scenarios in which two databases take writes.

import { sleep } from "../../rig/waiting.mjs";
import { command } from "../rig/games.mjs";
import { Postgres, storeUrl } from "../rig/postgres.mjs";
import { calm, choice, lossIsNamed, sameIds, writing } from "./judge.mjs";

/** How long connections to the new primary have a high latency while the nodes start. */
const FAR_MS = 3000;

/**
 * The scenario in which the standby is promoted and the old primary stays writable. Two nodes lose the old primary, and the third keeps
 * its connections to it. That node's new connections go to the new primary, as after a DNS change, unless `isListed`, where its URL names
 * the old primary first.
 */
export async function twoPrimaries(stage, { isListed }) {
  const { standby, stream } = await stage.addStandby();
  const old = stage.primary;
  const [left, ...others] = await stage.useProxies(...(isListed ? [standby] : []));
  if (isListed) left.target = () => old;
  await stage.begin();
  await stage.awaitReplay(standby);

  stream.close();
  const cutAt = Date.now();
  const since = await stage.promote(standby);
  for (const proxy of others) isListed ? proxy.close() : proxy.sever();
  await stage.watch(since);
  return { since, cutAt, ...(await stage.end()), checks: [writing, lossIsNamed, sameIds] };
}

/** Starts the nodes with both servers in their URL. */
async function beginWithStandby(stage) {
  const { standby } = await stage.addStandby();
  stage.useHosts(standby);
  await stage.begin();
  await stage.awaitReplay(standby);
  return standby;
}

/** The standby is promoted, and no connection to the old primary breaks. With `isUndone` an operator then chooses the old one. */
export async function promoted(stage, { isUndone }) {
  const old = stage.primary;
  const standby = await beginWithStandby(stage);
  const cutAt = Date.now();
  const promotedAt = await stage.promote(standby);
  let since = promotedAt;
  await stage.watch(since);
  if (isUndone) {
    await command(stage.studio.binary, "store", "choose", "--store", storeUrl(old));
    stage.primary = old;
    since = Date.now();
    await stage.watch(since);
  }
  return { since, cutAt, promotedAt, ...(await stage.end()), checks: [writing, lossIsNamed, sameIds] };
}

/** The standby is promoted while the nodes are stopped. They start with the old primary first in their URL, and the new one slow to connect. */
export async function restarted(stage) {
  const { studio, races, primary: old } = stage;
  const standby = await beginWithStandby(stage);
  await races.finish();
  await studio.drain();
  await stage.awaitReplay(standby);
  await stage.promote(standby);
  const link = { rttMs: 300, isCut: false };
  const relay = await stage.site.relay(() => standby, link);
  studio.settings["store.url"] = storeUrl(old, relay);
  await Promise.all([studio.start(studio.nodes), sleep(FAR_MS).then(() => Object.assign(link, { rttMs: 0 }))]);
  const since = Date.now();
  await stage.watch(since);
  return { since, ...(await stage.end()), checks: [calm, writing] };
}

/**
 * The scenario in which one node's proxy is pointed at a copy restored from a dump. Nothing shows which database is newer, so an operator
 * chooses one and repairs the proxy.
 */
export async function unranked(stage) {
  const { site, studio, primary, record } = stage;
  const copy = await new Postgres(site, "copy").startEmpty();
  const [strayed] = await stage.useProxies();
  await stage.begin();
  await copy.restoreDumpOf(primary);

  strayed.target = () => copy;
  strayed.sever();
  const splitAt = Date.now();
  await stage.watch(splitAt);
  const choosingAt = Date.now();
  await record.errand(() => command(studio.binary, "store", "choose", "--store", storeUrl(primary)));
  strayed.target = () => primary;
  const since = Date.now();
  await stage.watch(since);
  return { since, splitAt, choosingAt, ...(await stage.end()), checks: [choice, writing, sameIds] };
}
