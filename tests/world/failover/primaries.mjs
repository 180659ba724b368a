// The scenarios in which two databases take writes.

import { command } from "../rig/games.mjs";
import { Postgres, storeUrl } from "../rig/postgres.mjs";
import { choice, lossIsNamed, sameIds, writing } from "./judge.mjs";

/**
 * The standby is promoted, and the old primary stays writable. Two nodes lose it. The third keeps its connections there: its new ones go
 * to the new primary, as after a change of DNS, or with `isListed` its URL names the old one first.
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

/** One node is led to a copy from a dump. Nothing says which of the two is the newer, so an operator chooses, and mends the proxy. */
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
