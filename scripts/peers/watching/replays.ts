// The steps `seeks` and `crowd` of `scripts/bench replays`, on a copy of the database. The arguments are the folder of record.ts, the
// node's core, the step, and the number of cold seeks.

import { cpSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { quantile, watchCpu } from "../game/usage.ts";
import { type Child, startChild } from "./child.ts";
import { type Bots, compare, measure, pidOf } from "./meter.ts";
import type { Recorded } from "./record.ts";
import { COUNTDOWN_MS, eventually, type Figures, keep, measuredMs, say, scratch, singleNode, warmupMs, words } from "./run.ts";
import { Viewer } from "./viewer.ts";

const MODEST_PAUSE_MS = 1000;

const [folder, core, step, coldSeeks] = words;
const recordings: Recorded[] = JSON.parse(readFileSync(`${folder}/matches.json`, "utf8"));

/**
 * Returns the position, from 0 to 1, of the seek with this number. Multiples of the golden ratio cover a recording evenly, and do not
 * align with its chapters.
 */
const placeOf = (number: number): number => (0.99 + number * 0.618034) % 1;
const summary = (name: string, times: number[]): Figures => ({
  [`${name}_p50_ms`]: quantile(times, 0.5) as number,
  [`${name}_max_ms`]: Math.max(...times),
});

/** Waits until the node has loaded its modules, or has finished what the last viewer began. */
async function rest(): Promise<void> {
  await eventually("the node is idle", async () => {
    const usedMs = watchCpu(pidOf(node));
    await sleep(150);
    return usedMs() < 10;
  });
}

async function seekOnce({ match }: Recorded, place: number): Promise<{ times: Figures; lengthMs: number }> {
  const [first, second] = [await Viewer.connect(node.client), await Viewer.connect(node.client)];
  await rest();
  const times: Figures = { cold_open: await first.open(match), cold_seek: await first.seek(place) };
  await rest();
  times.warm_open = await second.open(match);
  times.warm_seek = await second.seek(place);
  const { players, start, end } = second.opened;
  times.seat_seek = await second.seek(place, players[0].seat);
  for (const { line } of [first, second]) line.close();
  return { times, lengthMs: end - start };
}

async function seeks(): Promise<void> {
  const rounds = recordings.map((): Figures[] => []);
  const limited: Figures = {};
  for (let round = 0; round < Number(coldSeeks); round++) {
    say(`cold seek ${round + 1} of ${coldSeeks}`);
    await node.start();
    for (const [index, recorded] of recordings.entries()) {
      const { times, lengthMs } = await seekOnce(recorded, placeOf(round));
      rounds[index].push(times);
      const allOf = (name: string): number[] => rounds[index].map((one) => one[name]);
      const summaries = Object.keys(times).map((name) => summary(name, allOf(name)));
      keep(recorded.game, "seeks", Object.assign({ length_s: lengthMs / 1000, size_mib: recorded.bytes / 2 ** 20 }, ...summaries));
      limited[`${recorded.game}_mib`] = recorded.bytes / 2 ** 20;
      limited[`${recorded.game}_ms`] = Math.max(...["cold_seek", "warm_seek", "seat_seek"].flatMap(allOf));
    }
    await node.drain();
  }
  keep("rookery", "limited", limited);
}

/** Measures the seek times of one viewer, who seeks in each recording in turn and pauses in between. */
async function seekModestly(): Promise<Figures> {
  const until = performance.now() + measuredMs;
  const viewer = await Viewer.connect(node.client);
  const times: number[] = [];
  const opened: Viewer["opened"][] = [];
  for (const { match } of recordings) opened.push(await viewer.open(match).then(() => viewer.opened));
  do {
    viewer.opened = opened[times.length % opened.length];
    times.push(await viewer.seek(Math.random()));
    await sleep(MODEST_PAUSE_MS);
  } while (performance.now() < until);
  viewer.line.close();
  return { modest_seeks: times.length, ...summary("modest", times) };
}

async function crowd(): Promise<void> {
  const bots: Bots = startChild("./bots.ts", "normal");
  const seekers: Child<typeof import("./seekers.ts")> = startChild("./seekers.ts", "idle");
  const matches = recordings.map(({ match }) => match);
  const windows: Record<string, Figures> = {};
  const play = async (column: string, ...beside: Promise<Figures>[]): Promise<void> => {
    say(`a live match, viewers: ${column}`);
    windows[column] = Object.assign({}, ...(await Promise.all([measure([node], bots, "replays"), ...beside])));
    keep(column, "crowd", windows[column]);
  };
  await node.start();
  await seekers("connect", node.client);
  await rest();
  await bots("play", folder, "realtime", [node.client]);
  await sleep(COUNTDOWN_MS + warmupMs);
  await play("none");
  await seekers("start", matches);
  for (const column of ["cold", "warm"]) await play(column, seekers("measure", measuredMs), seekModestly());
  await seekers("stop");
  await sleep(warmupMs);
  await play("again");
  compare("crowd", windows);
  keep("rookery", "delay", { cold: windows.cold.input_p99_ratio, warm: windows.warm.input_p99_ratio });
}

cpSync(`${folder}/database`, `${scratch}/${step}`, { recursive: true });
const node = singleNode(`node-${step}`, `${scratch}/${step}`);
node.wrapper = ["taskset", "-c", core];
await (step === "seeks" ? seeks() : crowd());
process.exit();
