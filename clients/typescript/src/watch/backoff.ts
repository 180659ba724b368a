// How long a viewer waits after a temporary refusal. Pure.

const FIRST_MS = 250;
const MAX_MS = 8000;

/** `failures` counts the earlier refusals in a row. `chance`, from 0 to 1, keeps an audience from coming back all at once. */
export function backoffMs(failures: number, retryMs: number | undefined, chance: number): number {
  return (retryMs ?? 0) + Math.min(FIRST_MS * 2 ** failures, MAX_MS) * (0.5 + chance / 2);
}
