// The scenario in which an asynchronous standby is promoted without the last writes.

import { inTime, sleep, until, within } from "../../rig/waiting.mjs";
import { startPooler } from "../rig/pooler.mjs";
import { storeUrl } from "../rig/postgres.mjs";
import { admission, deeds, lossIsNamed, sameIds, WITHIN_MS, writing } from "./judge.mjs";
import { SignIns } from "./sign_ins.mjs";
import { DURABILITIES } from "./stage.mjs";

const DEED_MS = 60_000;

/**
 * The period before the failover whose writes are lost, and the actions that run in it. Only match moves may extend it. Any other slow
 * action runs into the failover itself.
 */
class Gap {
  isOpen = true;
  /** The actions that were started in the gap, each as a promise of `{ name, isInGap, error }`. */
  deeds = [];

  run(name, work) {
    const deed = inTime(DEED_MS, work()).then(
      (answer) => ({ name, isInGap: this.isOpen, ...(answer === false && { error: "it was refused" }) }),
      (error) => ({ name, error: error.message }),
    );
    this.deeds.push(deed);
    return deed;
  }
}

const repeat = (what, work) => until(what, () => work().then(() => true), DEED_MS / 2);

/**
 * Prepares the purchases that call the `order` function of race.ts. Each is made while the standby lags, and repeated afterwards with the
 * same key.
 */
async function prepareOrders(studio) {
  const game = await studio.guest(studio.nodes[1]);
  const call = (order) => game.call("race-replicated", "order", order, order === "receipt" ? {} : { key: order });
  return ["call", "receipt", "job"].map((order) => ({ order, place: () => repeat("an order is taken", () => call(order)) }));
}

/**
 * For each durability, moves one race (a match of race.ts), ends one, leaves one alone and starts one. Resolves when the moves are done.
 */
async function stirRaces(stage, gap) {
  const lasting = (durability) => stage.lasting.filter(({ noted }) => noted.durability === durability);
  const move = (durability) => repeat("a race has moved", () => stage.move(lasting(durability)[0]));
  await Promise.all(DURABILITIES.map((durability) => gap.run(`a ${durability} race moves`, () => move(durability))));
  for (const [at, durability] of DURABILITIES.entries()) {
    const open = async () => stage.lasting.push(await stage.races.open(stage.studio.nodes[at], durability));
    gap.run(`a ${durability} race ends`, () => lasting(durability)[1].win());
    gap.run(`a ${durability} race begins`, () => repeat("a race is open", open));
  }
}

/**
 * Checks that each long-lived match can still be moved. A match whose database row disagrees with its nodes may still answer, but cannot
 * move.
 */
async function moveAgain(stage) {
  const move = async (race) => {
    if (await within(WITHIN_MS, () => stage.move(race))) return;
    stage.record.faults.push({ check: "hang", text: `the ${race.noted.durability} race ${race.noted.id} cannot be moved any more` });
  };
  await Promise.all(stage.lasting.filter(({ noted }) => !noted.over).map(move));
}

export async function lag(stage, { lagMs, isPooled }) {
  const { site, studio } = stage;
  const { standby, stream } = await stage.addStandby();
  if (isPooled) studio.settings["store.url"] = storeUrl(await startPooler(site, await site.relay(() => stage.primary)));
  else stage.useHosts(standby);
  await stage.begin();
  const [signIns, gap, orders] = [new SignIns(), new Gap(), await prepareOrders(studio)];
  await signIns.prepare(studio.nodes);
  await stage.awaitReplay(standby);

  stream.close();
  const cutAt = Date.now();
  await stirRaces(stage, gap);
  for (const { order, place } of orders) {
    gap.run(`the webhook of a ${order}`, () => Promise.all([studio.webhook("order.placed", (data) => data.order === order), place()]));
  }
  signIns.act(gap);
  await sleep(Math.max(0, cutAt + lagMs - Date.now()));
  stage.primary.kill();
  gap.isOpen = false;
  const gapMs = Date.now() - cutAt;
  const since = await stage.promote(standby);

  const [early] = await Promise.all([signIns.attempt("at once"), sleep(WITHIN_MS)]);
  const attempts = [...early, ...(await signIns.attempt("later"))];
  await Promise.all([...orders.map(({ place }) => place()), moveAgain(stage), stage.watch(since)]);
  const seen = { since, cutAt, lagMs, gapMs, attempts, deeds: await Promise.all(gap.deeds), ...(await stage.end()) };
  return { ...seen, unwritten: await signIns.unwritten(standby), checks: [deeds, writing, lossIsNamed, admission, sameIds] };
}
