// The timers that are set while the top level runs. None of them fires, because no time passes in the build. Loaders set one as a deadline
// and clear it again, which is fine. One that is left fails the build.

/** Above the ids of a match's timers, so that clearing an old id there clears nothing else. */
export const FIRST_EARLY_TIMER = 2 ** 32;

/** As many as a match may have. */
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

/** Called when the top level has run. */
export function closeEarlyTimers(): void {
  isOpen = false;
  const left = leftTimer();
  if (left) throw left;
}
