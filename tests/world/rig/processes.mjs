// Inspects a process together with its children through /proc. A process group would not work, because each child of PostgreSQL has its
// own.

import { readdirSync, readFileSync } from "node:fs";

const TICK_MS = 10;

/** Reads a file of a process in /proc. Returns an empty string if the process has ended. */
export function readProc(pid, file) {
  try {
    return readFileSync(`/proc/${pid}/${file}`, "utf8");
  } catch {
    return "";
  }
}

/** A field of `stat`, by its number in proc(5). */
const stat = (pid, field) => Number(readProc(pid, "stat").split(") ").at(-1).split(" ")[field - 3]);

function family(pid) {
  return [
    pid,
    ...readdirSync("/proc")
      .map(Number)
      .filter((other) => other && stat(other, 4) === pid),
  ];
}

export function signalFamily(pid, signal) {
  for (const member of family(pid)) {
    try {
      process.kill(member, signal);
    } catch (error) {
      if (error.code !== "ESRCH") throw error;
    }
  }
}

/**
 * Returns the CPU time of a process and its children in milliseconds. Live processes are measured in nanoseconds, and ended children only
 * to a clock tick.
 */
export function familyCpuMs(pid) {
  const living = family(pid).reduce((sum, member) => sum + Number(readProc(member, "schedstat").split(" ")[0]), 0);
  return living / 1e6 + (stat(pid, 16) + stat(pid, 17)) * TICK_MS;
}

/** The time for which the living threads of a process have run, and how often they have gone to sleep. */
export function threadUsage(pid) {
  const usage = { cpuMs: 0, wakeUps: 0 };
  for (const thread of readdirSync(`/proc/${pid}/task`)) {
    usage.cpuMs += Number(readProc(pid, `task/${thread}/schedstat`).split(" ")[0]) / 1e6;
    usage.wakeUps += Number(/^voluntary_ctxt_switches:\s*(\d+)/m.exec(readProc(pid, `task/${thread}/status`))?.[1] ?? 0);
  }
  return usage;
}

/** Returns the CPU time of all threads of a process in milliseconds, accurate to a clock tick. Returns NaN if the process has ended. */
export const processCpuMs = (pid) => (stat(pid, 14) + stat(pid, 15)) * TICK_MS;

/** The time for which the machine's processors have been busy. */
export function machineCpuMs() {
  const [user, nice, system, , , interrupts, softInterrupts] = readFileSync("/proc/stat", "utf8").split(/\s+/, 8).slice(1).map(Number);
  return (user + nice + system + interrupts + softInterrupts) * TICK_MS;
}
