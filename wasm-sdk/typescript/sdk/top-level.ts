// Logs a build's warnings, such as those about random numbers and times at the top level. A script's top level runs once, in the build, so
// those values are the same in every match.

import { GLOBALS, WARNINGS } from "./facts.ts";
import { engine, LEVELS } from "./host.ts";
import { localeWarnings } from "./locale.ts";
import { caller, withOrigins } from "./origins.ts";

/**
 * The most top-level uses of random numbers or the clock whose source position is looked up. Each stack trace takes some microseconds, and
 * a noise table may draw millions of numbers.
 */
const TRACES_MAX = 10_000;

const uses = new Map<string, string>();
let traces = 0;

/** Records for a warning that random numbers or the clock were used while no match runs. */
export function usedEarly(what: string): void {
  const place = traces++ < TRACES_MAX ? caller() : undefined;
  if (place) uses.set(place.replace(/:\d+$/, ""), `${place}: warning: ${what}`);
}

/** Logs all warnings of the build. Called when a match's script has been evaluated. */
export function warnOfTopLevel(): void {
  const advice = "runs once, in the build, so its value is the same in every match. Make what depends on it in `start`, or in a field";
  for (const use of uses.values()) engine.host.log(LEVELS.warn, withOrigins(`${use} ${advice}`));
  uses.clear();
  for (const [name, place] of Object.entries(GLOBALS)) {
    if (!(name in globalThis)) engine.host.log(LEVELS.warn, `${place}: warning: a match has no \`${name}\`, so this throws when it runs`);
  }
  for (const line of [...WARNINGS, ...localeWarnings()]) engine.host.log(LEVELS.warn, withOrigins(line));
}
