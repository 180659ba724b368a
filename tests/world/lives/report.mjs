// Formats a run's reports: how often each fault occurred at each stage, and the event log of each simulated player.

import { groupBy } from "../../launch/judge.mjs";
import { faultLines, frequent, table, verdict } from "../../launch/report.mjs";
import { timesMet } from "./judge.mjs";
import { FAULTS, STAGES } from "./plan.mjs";

/** @import { Lived, Run, Violation } from "./judge.mjs" */

/** How many of a player's last events are printed after a failed check. scripts/test repeats these lines with the failure. */
const EVENTS_REPEATED = 8;

/** @type {(lives: Lived[]) => string} */
export function meetings(lives) {
  const rows = FAULTS.map((fault) => [fault, ...STAGES.map((stage) => timesMet(lives, stage, fault))]);
  return table(["fault", ...STAGES], rows);
}

/** @type {(life: Lived, faults: Violation[]) => string} */
export function story({ plan, story }, faults) {
  const planned = [plan.node, plan.page].filter(Boolean).map(({ fault, stage }) => `${fault} at ${stage}`);
  const found = faults.filter(({ life }) => life === plan.number).map(({ check, text }) => `VIOLATION ${check}: ${text}`);
  const title = `life ${plan.number}, by ${plan.way} into a duel that ${plan.closes ? "closes" : "stays open"}: ${planned.join(", ")}`;
  return `${[title, ...story, ...found].join("\n  ")}\n`;
}

/** @type {(seed: number, run: Run, faults: Violation[]) => string} It has the story of the first life that has failed each check. */
export function seedReport(seed, { lives, upgraded }, faults) {
  const told = [...groupBy(faults, ({ check }) => check).values()].map(([{ life }]) => life);
  const errors = lives.flatMap(({ tabs }) => tabs.flatMap(({ errors }) => errors.filter(({ retry }) => retry).map(({ code }) => code)));
  const failed = new Set(faults.map(({ life }) => life).filter(Boolean));
  const lastEvents = (/** @type {number} */ number) => lives.find(({ plan }) => plan.number === number).story.slice(-EVENTS_REPEATED);
  const described = (/** @type {Violation} */ { life, text }) =>
    life ? [`life ${life}: ${text}`, ...lastEvents(life)].join("\n  ") : text;
  return [
    ...lives.filter(({ plan }) => told.includes(plan.number)).map((life) => story(life, faults)),
    ...faultLines(faults.map((fault) => ({ check: fault.check, text: described(fault) }))),
    `${upgraded} matches were upgraded; temporary errors that players saw: ${frequent(errors) || "none"}`,
    `seed ${seed}: ${failed.size} of ${lives.length} lives have a violation; ${verdict(faults)}\n`,
  ].join("\n");
}
