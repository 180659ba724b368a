// Measures the nodes and the players of one live match.

import assert from "node:assert/strict";
import type { Node } from "../../../tests/rig/node.mjs";
import { rssMib, total, watchCpu, watchThreads } from "../game/usage.ts";
import type { Child } from "./child.ts";
import { type Figures, keep, measuredMs } from "./run.ts";

export type Bots = Child<typeof import("./bots.ts")>;

export const pidOf = (node: Node): string => String(node.pid);

function sample(metrics: string, name: string): number {
  const lines = metrics.split("\n").filter((line) => line.startsWith(`rookery_${name}`));
  assert(lines.length > 0, `there is no metric rookery_${name}`);
  return total(lines.map((line) => Number(line.split(" ").at(-1))));
}

/**
 * Measures the nodes and the bots of a live match for one window. The first node is the match's owner. `thread` names the threads that
 * serve the viewers.
 */
export async function measure(nodes: Node[], bots: Bots, thread: string): Promise<Figures> {
  const scrape = (): Promise<string[]> => Promise.all(nodes.map((node) => node.metrics()));
  const [before, began, pids] = [await scrape(), performance.now(), nodes.map(pidOf)];
  const clocks = [pids.map(watchCpu), pids.map((pid) => watchThreads(pid, thread))];
  const players = await bots("measure", measuredMs);
  const seconds = (performance.now() - began) / 1000;
  const [cpus, threads] = clocks.map((all) => all.map((read) => read() / seconds / 10));
  const after = await scrape();
  const grown = (name: string, node = 0): number => sample(after[node], name) - sample(before[node], name);
  assert(grown("match_tick_late_seconds_count") > 0, "the match has left its owner");
  return {
    ...players,
    cpu_percent: total(cpus),
    thread_percent: total(threads),
    owner_percent: cpus[0] - threads[0],
    rss_mib: total(pids.map(rssMib)),
    events_per_s: grown("match_events_total") / seconds,
    event_ms_per_s: (1000 * grown("match_event_seconds_sum")) / seconds,
    peer_messages_per_s: grown('peer_messages_total{direction="out"}') / seconds,
    tick_late_ms: (1000 * grown("match_tick_late_seconds_sum")) / grown("match_tick_late_seconds_count"),
    late_ticks: grown("match_tick_late_total") + grown("match_ticks_skipped_total"),
    skips: total(nodes.map((_, node) => grown("watch_skips_total", node))),
  };
}

/** Compares each measurement window with the mean of the two windows without viewers, adds the result to its figures, and saves them. */
export function compare(scenario: string, windows: Record<string, Figures>): void {
  const without = (figure: string): number => (windows.none[figure] + windows.again[figure]) / 2;
  for (const [column, figures] of Object.entries(windows)) {
    figures.input_p99_ratio = figures.input_p99_ms / without("input_p99_ms");
    if (figures.watchers) figures.watcher_us = (10_000 * (figures.cpu_percent - without("cpu_percent"))) / figures.watchers;
    keep(column, scenario, figures);
  }
}
