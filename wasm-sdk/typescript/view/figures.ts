// Shows each module's CPU cost in the view of `rookery dev`: the time of a tick against its period, and the longest call against its
// limit. It also shows the module's errors and warnings.

import { copyOf, find } from "./player.ts";

export interface Module {
  name: string;
  digest: string;
  tick_hz: number;
}

/**
 * One module's statistics, as node/tools/src/dev/figures.rs sends them. `calls`, `ticks` and `seconds` are cumulative, and only grow until
 * a node is killed.
 */
export interface Figures {
  calls: number;
  ticks: number;
  seconds: number;
  matches: number;
  longest_us: number;
  limit_us: number;
  trouble: { kind: string; count: number; example: string; place?: string }[];
}

const NONE: Figures = { calls: 0, ticks: 0, seconds: 0, matches: 0, longest_us: 0, limit_us: 0, trouble: [] };
/** A time is shown in red once it reaches this fraction of its budget. */
const TIGHT = 0.8;

let before: Record<string, Figures | undefined> = {};

export function showFigures(modules: Module[], figures: typeof before): void {
  for (const [index, { name, digest, tick_hz }] of modules.entries()) {
    const row = find("#modules").children[index] ?? find("#modules").appendChild(copyOf("#module"));
    const [now, was] = [figures[name] ?? NONE, before[name] ?? NONE];
    const facts = [
      tick_hz && `${tick_hz} ticks a second`,
      `${now.matches} ${now.matches === 1 ? "match" : "matches"}`,
      digest.slice(0, 12),
    ];
    find("h2", row).textContent = name;
    find("p", row).textContent = facts.filter(Boolean).join(" · ");
    find(".tick span", row).textContent = tick_hz ? "time a tick" : "time a call";
    const count = tick_hz ? now.ticks - was.ticks : now.calls - was.calls;
    const ms = (now.seconds - was.seconds) * 1000;
    // A match that only waits keeps its last figure.
    if (now.matches === 0) showTime(find(".tick", row), 0, 0);
    else if (count > 0 && ms >= 0) showTime(find(".tick", row), ms / count, tick_hz ? 1000 / tick_hz : now.limit_us / 1000);
    showTime(find(".longest", row), now.longest_us / 1000, now.limit_us / 1000);
    showTrouble(find(".trouble", row), now.trouble);
  }
  before = figures;
}

/** Updates the list of a module's errors and warnings. It reuses elements, so an expanded example stays open while its count rises. */
function showTrouble(list: HTMLElement, trouble: Figures["trouble"]): void {
  while (list.children.length > trouble.length) list.lastElementChild?.remove();
  for (const [index, { kind, count, example, place }] of trouble.entries()) {
    const item = list.children[index] ?? list.appendChild(copyOf("#trouble"));
    find("summary", item).textContent = `${count.toLocaleString("en")} × ${kind}${place ? ` at ${place}` : ""}`;
    if (find("pre", item).textContent !== example) find("pre", item).textContent = example;
  }
}

function showTime(line: HTMLElement, ms: number, budgetMs: number): void {
  const rounded = (time: number): string => time.toLocaleString("en", { maximumSignificantDigits: time < 1 ? 2 : 3 });
  find<HTMLProgressElement>("progress", line).value = budgetMs ? ms / budgetMs : 0;
  find("output", line).textContent = budgetMs ? `${rounded(ms)} of ${rounded(budgetMs)} ms` : "–";
  line.classList.toggle("tight", ms > budgetMs * TIGHT);
}
