// Warns about a field whose changes `Row.step` keeps rounding away. The exact values cannot be kept, since a page that predicts the row
// does not have them. A single loss is normal, so the warning needs a streak of losses in one direction. Pages import this file too.

/** A numeric field of a struct, whose rounding losses are tracked. */
export interface Loss {
  name: string;
  /** The number of rounding steps per unit, or 0 for a float. */
  scale: number;
}

/** Where a change that was rounded away was made: within the step function, or between two steps. */
type When = "within" | "between";

interface Run {
  /** The number of consecutive rounding losses in one direction. Negative for losses of downward changes. */
  length: number;
  atStep: number;
  /** Whether tracking has ended, because the warning was given or the losses proved harmless. */
  isOver: boolean;
}

const RUN = 30;
/**
 * A streak of rounding losses ends after this many steps, of any rows, without a loss. So placing a row at an inexact position once per
 * round causes no warning.
 */
const GAP = 500;
/** A loss below this fraction of a rounding step is floating-point noise, and is ignored. */
const NOISE = 1e-6;

/** The value of `stepped.suspect` when no row is suspected of rounding losses. `undefined` cannot serve, since a row may be `undefined`. */
const NONE = Symbol();

/**
 * The state of stepping: the count of steps, the `row` being stepped, and a `suspect` row whose next step runs through `observed`.
 * engine/rows.c depends on the order of these properties.
 */
export const stepped: { steps: number; row: unknown; suspect: unknown } = { steps: 0, row: undefined, suspect: NONE };

let runs: Map<Loss, Record<When, Run>> | undefined;
/**
 * The field of the suspect row that is being examined. `isRead` is set once that row's step has run, to whether the step read the field
 * before writing it. No other field is examined until the step count passes `untilStep`.
 */
let probe: { run: Run; holder: object; key: string; untilStep: number; isRead?: boolean } | undefined;

/** Holds the function that gives warnings about rounding losses. A match replaces `warn`, to report them to the node as trouble. */
export const losses = { warn: (_place: string, line: string): void => console.warn(line) };

/** Resets the tracking of rounding losses. Tests need this, because they run one match after another. */
export function forgetLosses(): void {
  if (runs) [runs, probe, stepped.suspect] = [undefined, undefined, NONE];
}

/**
 * Records that rounding turned `wanted` into `rounded`, and warns after a streak of such losses. `holder` and `key` are given if the
 * number is a property of a struct.
 */
export function lose(field: Loss, when: When, wanted: number, rounded: number, holder?: object, key?: string): void {
  runs ??= new Map();
  let both = runs.get(field);
  if (!both) {
    both = { within: newRun(), between: newRun() };
    runs.set(field, both);
  }
  const run = both[when];
  if (run.isOver) return;
  // In steps, so that whole turns of an angle do not count.
  const steps = wanted * field.scale;
  const lost = field.scale ? steps - Math.floor(steps + 0.5) : wanted - rounded;
  if (!(Math.abs(lost) > (field.scale && NOISE))) return;
  const goesOn = run.length * lost > 0 && stepped.steps - run.atStep <= GAP;
  run.length = (goesOn ? run.length : 0) + Math.sign(lost);
  run.atStep = stepped.steps;
  if (Math.abs(run.length) < RUN) return;
  if (holder && key !== undefined) {
    // `ship.angle = aim` looks like `v *= 0.95` that is stuck, but loses nothing. Only the second reads the field before it writes it.
    if (probe?.run !== run || probe.isRead === undefined || probe.untilStep !== stepped.steps) {
      if (!probe || stepped.steps > probe.untilStep)
        [probe, stepped.suspect] = [{ run, holder, key, untilStep: stepped.steps + GAP }, stepped.row];
      return;
    }
    run.isOver = true;
    if (!probe.isRead) return;
  }
  run.isOver = true;
  const [what, remedy] =
    when === "within"
      ? [`the step function's changes of ${field.name}`, "or round it in the step function"]
      : [`what is done to ${field.name} between steps`, "or change it in one place only"];
  losses.warn(field.name, `step keeps rounding away ${what}: ${wanted} became ${rounded}. Give the field a finer type, ${remedy}`);
}

function newRun(): Run {
  return { length: 0, atStep: 0, isOver: false };
}

/** Runs the step function, and sees whether it reads the suspected field before it writes it. */
export function observed(row: unknown, input: unknown, change: (row: unknown, input: unknown) => unknown): unknown {
  const seen = probe as NonNullable<typeof probe>;
  const { holder, key } = seen;
  stepped.suspect = NONE;
  seen.untilStep = stepped.steps;
  const plain = Reflect.getOwnPropertyDescriptor(holder, key);
  if (!plain?.configurable || !plain.writable) {
    seen.isRead = true;
    return change(row, input);
  }
  const end = (isRead: boolean, value = plain.value): unknown => {
    seen.isRead = isRead;
    Reflect.defineProperty(holder, key, { ...plain, value });
    return value;
  };
  const get = (): unknown => end(true);
  Reflect.defineProperty(holder, key, { get, set: (value) => void end(false, value) });
  try {
    return change(row, input);
  } finally {
    if (Reflect.getOwnPropertyDescriptor(holder, key)?.get === get) end(false);
  }
}
