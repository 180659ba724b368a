// Warns of a field whose changes `Row.step` keeps rounding away. They cannot be kept, since a page that predicts the row does not have them.
// One loss means nothing: it takes a run of them in one direction. Pages import this file too.

/** A number in the rows of a struct. */
export interface Loss {
  name: string;
  /** Steps in a unit; 0 for a float. */
  scale: number;
}

/** The step function's own change is lost, or one from between two steps. */
type When = "within" | "between";

interface Run {
  /** Below 0 for losses downwards. */
  length: number;
  atStep: number;
  /** It was told, or is no fault. */
  isOver: boolean;
}

const RUN = 30;
/** A run ends after so many steps, of any rows, without a loss. So the odd place at which a row is put for each round makes none. */
const GAP = 500;
/** A smaller part of a step is the noise of arithmetic. */
const NOISE = 1e-6;

/** Stands for no suspect, since a row may be `undefined`. */
const NONE = Symbol();

/** `row` is the one that is stepped, and `suspect` one whose next step is `observed`. engine/rows.c knows their order. */
export const stepped: { steps: number; row: unknown; suspect: unknown } = { steps: 0, row: undefined, suspect: NONE };

let runs: Map<Loss, Record<When, Run>> | undefined;
/** The field of the suspect. `isRead` is known once its step has run. No other field takes its place before `untilStep` is over. */
let probe: { run: Run; holder: object; key: string; untilStep: number; isRead?: boolean } | undefined;

/** A match replaces `warn`, to report trouble. */
export const losses = { warn: (_place: string, line: string): void => console.warn(line) };

/** For tests, in which one match follows another. */
export function forgetLosses(): void {
  if (runs) [runs, probe, stepped.suspect] = [undefined, undefined, NONE];
}

/** Notes that `wanted` became `rounded`. With `holder` and `key` the number is a property of a struct. */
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
