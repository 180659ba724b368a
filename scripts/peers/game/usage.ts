// Measures a process's resource use, and computes sums and quantiles of such figures.

import { readdirSync, readFileSync } from "node:fs";

const CLOCK_TICK_MS = 10;

export const quantile = (values: number[], share: number): number | undefined =>
  Float64Array.from(values).sort()[Math.floor(values.length * share)];
export const total = (values: number[]): number => values.reduce((all, one) => all + one, 0);
const proc = (pid: string, file: string): string => readFileSync(`/proc/${pid}/${file}`, "utf8");

export const rssMib = (pid: string): number => Number(/VmRSS:\s+(\d+)/.exec(proc(pid, "status"))?.[1]) / 1024;

/** Returns a function that gives a process's CPU time from now on, in milliseconds. */
export function watchCpu(pid: string): () => number {
  const coarseMs = (): number => total(proc(pid, "stat").split(") ")[1].split(" ").slice(11, 13).map(Number)) * CLOCK_TICK_MS;
  const [coarse, threads] = [coarseMs(), threadsMs(pid)];
  // Threads count nanoseconds, but take them along when they end. The process keeps all, in two counters that round down.
  return () =>
    Math.max(total(Array.from(threadsMs(pid), ([id, ms]) => ms - (threads.get(id) ?? 0))), coarseMs() - coarse - 2 * CLOCK_TICK_MS);
}

/** Returns a function that gives the CPU time of the threads with this name from now on, in milliseconds. */
export function watchThreads(pid: string, name: string): () => number {
  const threads = threadsMs(pid, name);
  return () => total(Array.from(threadsMs(pid, name), ([id, ms]) => ms - (threads.get(id) ?? 0)));
}

function threadsMs(pid: string, name?: string): Map<string, number> {
  const times = new Map<string, number>();
  for (const id of readdirSync(`/proc/${pid}/task`)) {
    try {
      if (name && proc(pid, `task/${id}/comm`).trim() !== name) continue;
      times.set(id, Number.parseInt(proc(pid, `task/${id}/schedstat`), 10) / 1e6);
    } catch (error) {
      // Any thread but the first may just have ended.
      if (id === pid) throw error;
    }
  }
  return times;
}
