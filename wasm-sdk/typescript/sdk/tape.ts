// Records the random numbers and times that a match's constructor reads, and plays them to the constructor of its next version.

/** More than these are not worth writing with each save. */
export const DRAWS_MAX = 4_096;

export interface Tape {
  /** What was read; one more than `DRAWS_MAX` at most. None if nothing was. */
  draws: number[] | undefined;
  /** What is to be read, before anything fresh. */
  given: number[] | undefined;
}

let tape: Tape | undefined;

export function setTape(next: Tape | undefined): void {
  tape = next;
}

export const isTaping = (): boolean => tape !== undefined;

/** Returns what the match is to see in place of a fresh number. */
export function taped(fresh: number): number {
  if (!tape) return fresh;
  tape.draws ??= [];
  const value = tape.given?.[tape.draws.length] ?? fresh;
  if (tape.draws.length <= DRAWS_MAX) tape.draws.push(value);
  return value;
}
