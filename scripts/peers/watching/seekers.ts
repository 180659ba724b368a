// Benchmark viewers that continuously seek to random positions in recordings.

import { setTimeout as sleep } from "node:timers/promises";
import { refusals } from "./line.ts";
import type { Figures } from "./run.ts";
import { Viewer } from "./viewer.ts";

const VIEWERS = 100;

const viewers: Viewer[] = [];
const served = new Set<Viewer>();
let [seeks, isStopped, seeking] = [0, false, [] as Promise<void>[]];

export async function connect(address: string): Promise<void> {
  while (viewers.length < VIEWERS) viewers.push(await Viewer.connect(address));
}

/** Starts the viewers' seeking, spread over the recordings of `matches`. Every second viewer uses a seat's view. */
export function start(matches: string[]): void {
  seeking = viewers.map(async (viewer, number) => {
    await viewer.open(matches[number % matches.length]);
    const { players } = viewer.opened;
    while (!isStopped) {
      await viewer.seek(Math.random(), number % 2 ? players[number % players.length].seat : 0);
      served.add(viewer);
      seeks++;
    }
  });
}

export async function measure(ms: number): Promise<Figures> {
  seeks = refusals.count = 0;
  served.clear();
  const began = performance.now();
  await sleep(ms);
  const seconds = (performance.now() - began) / 1000;
  return { seeks_per_s: seeks / seconds, refusals_per_s: refusals.count / seconds, served: served.size };
}

/** Stops the seeking, and waits for the last answers. */
export async function stop(): Promise<void> {
  isStopped = true;
  await Promise.all(seeking);
}
