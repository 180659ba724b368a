// Tracks the timers that are set while the script's top level runs. None of them fires, because no time passes during the build. Loaders
// often set one as a timeout and clear it again, which is fine. A timer that is still set at the end fails the build.

/**
 * The first id of the timers that the top level sets. It is above the ids of a match's timers, so that clearing such an id in a match
 * cannot clear another timer.
 */
export const FIRST_EARLY_TIMER = 2 ** 32;

/** The most timers that the top level may have set at once. A match has the same limit. */
const TIMERS_MAX = 1024;

const REFUSAL = "no match runs while the script is evaluated: set timers in `start`";

/** By id, the error of each timer that is not cleared yet. Its stack says where the timer was set. */
const waiting = new Map<number, Error>();
let nextId = FIRST_EARLY_TIMER;
let isOpen = true;

export function setEarlyTimer(): number {
  if (!isOpen || waiting.size >= TIMERS_MAX) throw new Error(REFUSAL);
  waiting.set(nextId, new Error(`this timer never fires, since ${REFUSAL}, or clear it before the top level ends`));
  return nextId++;
}

export function clearEarlyTimer(id: number): void {
  waiting.delete(id);
}

/** The error of the timer that was set last and is not cleared. */
export function leftTimer(): Error | undefined {
  return Array.from(waiting.values()).at(-1);
}

/** Refuses further timers outside a match, and throws if one is still set. Called when the script's top level has finished. */
export function closeEarlyTimers(): void {
  isOpen = false;
  const left = leftTimer();
  if (left) throw left;
}
