// Measures what a server spends while its players play: CPU time, bytes and memory.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { isCluster, nodesOf, type Run, type Seat } from "./seats.ts";
import { rssMib, total, watchCpu } from "./usage.ts";

export type Figures = Record<string, number | undefined>;

export const sum = (seats: Seat[], figure: "bytes" | "bytesUp" | "frames" | "ticks"): number =>
  total(seats.map(({ player }) => player[figure]));

/**
 * Measures the server's CPU time and traffic while the players play. Only ticks that reached the players count, so a server gains nothing
 * by falling behind.
 */
export async function measure(run: Run, seats: Seat[], hz: number): Promise<Figures & { tick_us: number }> {
  const matches = new Set(seats.map(({ player }) => player.match));
  const backupRate = isCluster(run) ? await watchBackups(run, matches) : undefined;
  const cpus = run.pids.map(watchCpu);
  const [beganMs, own, down, up] = [performance.now(), process.cpuUsage(), sum(seats, "bytes"), sum(seats, "bytesUp")];
  const before = seats.map(({ player }) => player.ticks);
  await sleep(run.measuredMs);
  const seconds = (performance.now() - beganMs) / 1000;
  const serverMs = total(cpus.map((read) => read()));
  const { user, system } = process.cpuUsage(own);
  const ticks = seats.map(({ player }, index) => player.ticks - before[index]);
  const playerSeconds = total(ticks) / hz;
  assert(playerSeconds > 0, "no tick has reached a player");
  return {
    rooms: matches.size,
    players: seats.length,
    player_ms: serverMs / playerSeconds,
    tick_us: ((serverMs * 1000) / total(ticks)) * (seats.length / matches.size),
    bytes: (sum(seats, "bytes") - down) / total(ticks),
    down_per_s: (sum(seats, "bytes") - down) / playerSeconds,
    up_per_s: (sum(seats, "bytesUp") - up) / playerSeconds,
    frames_per_s: total(ticks) / seats.length / seconds,
    least_frames_per_s: Math.min(...ticks) / seconds,
    server_cpu_percent: serverMs / seconds / 10,
    client_cpu_percent: (user + system) / seconds / 10_000,
    server_rss_mib: total(run.pids.map(rssMib)),
    backup_kb_per_s: await backupRate?.(),
  };
}

/** Returns a function that gives the kB a second that a room sends to its backup from now on. */
async function watchBackups(run: Run, matches: Set<string>): Promise<() => Promise<number>> {
  const sent = async (): Promise<number> => {
    const metrics = await Promise.all(run.ops.map(async (ops) => (await fetch(`${ops}/metrics`)).text()));
    const series = Array.from(metrics.join("\n").matchAll(/^rookery_replication_bytes_total\S* (\S+)$/gm), ([, value]) => Number(value));
    assert(series.length > 0, "no node has the metric rookery_replication_bytes_total");
    return total(series);
  };
  const [before, beganMs] = [await sent(), performance.now()];
  return async () => {
    const rate = ((await sent()) - before) / (performance.now() - beganMs) / matches.size;
    for (const match of matches) assert((await nodesOf(run, match)).backup, "a room has lost its backup");
    return rate;
  };
}
