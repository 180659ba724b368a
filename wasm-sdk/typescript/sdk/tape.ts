// Records the random numbers and times that a match's constructor reads, and replays them to the constructor of the match's next version.

/** The most random numbers and times of a constructor that are recorded. More are not worth writing with each save. */
export const DRAWS_MAX = 4_096;

export interface Tape {
  /** The random numbers and times that the constructor has read, up to `DRAWS_MAX` plus one. Undefined if it read none. */
  draws: number[] | undefined;
  /** The recorded values to replay to the constructor, before it gets fresh ones. */
  given: number[] | undefined;
}

let tape: Tape | undefined;

export function setTape(next: Tape | undefined): void {
  tape = next;
}

export const isTaping = (): boolean => tape !== undefined;

/**
 * Returns the random number or time that the match should see: the recorded one while a constructor is being replayed, and otherwise
 * `fresh`. During a constructor, it also records the result.
 */
export function taped(fresh: number): number {
  if (!tape) return fresh;
  tape.draws ??= [];
  const value = tape.given?.[tape.draws.length] ?? fresh;
  if (tape.draws.length <= DRAWS_MAX) tape.draws.push(value);
  return value;
}
