// Zones that sleep, whose timers are all due in one minute, and the live matches beside them.

import { inTime, sleep, until } from "../../rig/waiting.mjs";

/** @import { Subject } from "./subject.mjs" */

export const MINUTE_MS = 60_000;

const LANES = 16;
/** How many plots (test zones) are first created without a timer, to estimate how long creating the others will take. */
const TRIAL = 1000;
const LIVE = 20;
const INPUT_EVERY_MS = 50;

/** @type {(subject: Subject) => Promise<unknown>} */
export function allAsleep(subject) {
  const awake = "select count(*) from matches where ended_at is null and owner <> '_asleep_' and kind = 'zone'";
  return until("all zones sleep", async () => (await subject.number(awake)) === 0);
}

/**
 * Creates `count` plots (test zones) with a timer, and returns the wall-clock time at which the first is due. That is at least `spareMs`
 * away.
 * @type {(subject: Subject, count: number, spareMs: number) => Promise<number>}
 */
export async function sow(subject, count, spareMs) {
  const players = await Promise.all(Array.from({ length: LANES }, (_, at) => subject.player(`farmer ${at}`)));
  /** @type {(names: string, count: number, dataOf: (at: number) => unknown) => Promise<unknown>} */
  const visit = (names, count, dataOf) =>
    Promise.all(
      players.map(async (player, first) => {
        for (let at = first; at < count; at += LANES) await (await player.enter("land", dataOf(at), { zone: `${names}-${at}` })).leave();
      }),
    );
  const began = Date.now();
  await visit("plot-fallow", TRIAL, () => null);
  await allAsleep(subject);
  const dueAt = Date.now() + Math.round((1.5 * (Date.now() - began) * count) / TRIAL) + spareMs + 15_000;
  await visit("plot", count, (at) => dueAt + Math.floor((at * MINUTE_MS) / count));
  await allAsleep(subject);
  if (Date.now() > dueAt - spareMs) throw new Error("the plots took longer to make than the first ones have let expect");
  return dueAt;
}

/** @type {(subject: Subject, untilMs: number) => Promise<{ from: number, to: number, at: number }[]>} Times the echoes of live matches. */
export async function echo(subject, untilMs) {
  /** @type {{ from: number, to: number, at: number }[]} */
  const echoes = [];
  const play = async (/** @type {unknown} */ _, /** @type {number} */ number) => {
    const { match: id } = await subject.node.ask("POST", "matches", { module: "plot" });
    const match = await (await subject.player(`live ${number}`)).join(id);
    let hear = () => {};
    match.on("data", () => hear());
    for (let at = Date.now() + (number * INPUT_EVERY_MS) / LIVE; at < untilMs; at += INPUT_EVERY_MS) {
      await sleep(Math.max(0, at - Date.now()));
      const from = performance.now();
      const heard = new Promise((resolve) => {
        hear = () => resolve(performance.now());
      });
      match.send(number);
      echoes.push({ from, to: await inTime(MINUTE_MS, heard), at });
    }
    await subject.node.ask("POST", `matches/${id}/end`, {});
  };
  await Promise.all(Array.from({ length: LIVE }, play));
  return echoes;
}

/** @type {(subject: Subject) => Promise<{ calls: number, zones: number, earliest: number, latest: number }>} Reads when the timers fired. */
export async function harvest({ store }) {
  const late = "at - cast(reason as bigint)";
  const query = `select count(*) as calls, count(distinct source) as zones, min(${late}) as earliest, max(${late}) as latest from ledger`;
  return (await store.rows(query))[0];
}
