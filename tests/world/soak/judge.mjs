// Judges the samples of a long run. Each measure is level in the second half, or grows no faster than its bound in bounds.mjs allows.
// It is pure: it reads no clock, file or process.

/** @typedef {[place: string, kind: "table" | "folder" | "process" | "metric", name: string, unit: string, value: number]} Reading */
/** @typedef {{ atMs: number, done: Record<string, number>, readings: Reading[] }} Sample `done` counts the deeds so far. */
/** @typedef {{ samples: Sample[], failed: Record<string, string[]>, crashes: string[] }} Run `failed` has the errors of each deed. */
/** @typedef {{ check: string, text: string }} Violation */
/** @typedef {{ place: string, kind: string, name: string, unit: string, values: number[] }} Measure */
/**
 * The allowed growth of one measure, stored under the key `KIND NAME`.
 * @typedef {object} Bound
 * @property {string} page The page of docs/reference that states the bound.
 * @property {string} says A quotation from that page that states it.
 * @property {Record<string, Record<string, number>>} per For each unit, what one action or one `minute` may add.
 * @property {Record<string, number>} [most] For a unit, what it never exceeds.
 * @property {number} [forMinutes] The retention, after which it must be level.
 */

const [KIB, MIB] = [2 ** 10, 2 ** 20];

/**
 * For each unit, the increase that still counts as level (`slack`), and the minutes that a new node and a new database may take to settle.
 * @type {Record<string, { slack: number, settlingMinutes?: number }>}
 */
const UNITS = {
  rows: { slack: 3 },
  files: { slack: 1 },
  bytes: { slack: 128 * KIB, settlingMinutes: 10 },
  "resident bytes": { slack: 4 * MIB, settlingMinutes: 10 },
  mappings: { slack: 8, settlingMinutes: 10 },
  threads: { slack: 1 },
  descriptors: { slack: 3 },
  series: { slack: 0 },
};

/** The extra fraction of slack for a table's bytes, since PostgreSQL reuses the space of deleted rows only after a vacuum. */
const VACUUM_SHARE = 0.25;

/** How many player actions of a kind may be in progress at a sample. Their rows already exist, but the actions are not counted yet. */
const DEEDS_UNDER_WAY = 6;

const SAMPLES_MIN = 12;

/**
 * The actions of operators and modders, which must never fail. A tenth of the players' actions may fail, since the machine may be busy
 * with other work.
 */
const OPERATORS_DEEDS = ["deploy", "version of a mod", "modder", "suspension", "erasure of a mod", "erasure of a player"];
const PLAYERS_DEEDS = ["hero", "page", "sign-in", "game", "plot", "visit of a mod"];
const FAILED_SHARE_MAX = 0.1;

/** @type {(run: Run, bounds: Record<string, Bound>, pages: Record<string, string>) => Violation[]} */
export function judge({ samples, failed, crashes }, bounds, pages) {
  const faults = crashes.map((text) => ({ check: "crash", text }));
  const half = secondHalf(samples);
  if (half.length < SAMPLES_MIN) return [...faults, { check: "run", text: `the second half has only ${half.length} samples` }];
  const all = measures(half);
  const kept = all.filter(({ kind }) => kind === "table" || kind === "folder").map(({ name }) => name);
  return [
    ...faults,
    ...missingDeeds(half, failed),
    ...all.flatMap((measure) => overgrowth(measure, half, bounds[`${measure.kind} ${measure.name}`]) ?? []),
    ...undocumented(kept, bounds, pages),
  ];
}

/** @type {(samples: Sample[]) => Sample[]} */
export const secondHalf = (samples) => samples.filter(({ atMs }) => 2 * atMs >= samples[samples.length - 1].atMs);

/** @type {(samples: Sample[]) => Measure[]} What a sample lacks is 0 there. */
export function measures(samples) {
  /** @type {Map<string, Measure>} */
  const all = new Map();
  for (const [at, { readings }] of samples.entries()) {
    for (const [place, kind, name, unit, value] of readings) {
      const key = `${place} ${kind} ${name} ${unit}`;
      const measure = all.get(key) ?? { place, kind, name, unit, values: samples.map(() => 0) };
      measure.values[at] = value;
      all.set(key, measure);
    }
  }
  return [...all.values()];
}

/** @type {(values: number[], share: number) => number} */
export const quantile = (values, share) => values.toSorted((a, b) => a - b)[Math.round(share * (values.length - 1))];

/** @type {(values: number[]) => number[][]} */
export const thirds = (values) => [0, 1, 2].map((at) => values.slice((at * values.length) / 3, ((at + 1) * values.length) / 3));

/**
 * Whether the median rises from each third to the next, and most of the last third is above most of the first by more than the slack.
 * So neither noise, nor the saw-tooth of a sweep, nor a single step is growth.
 * @type {(values: number[], slack: number) => boolean}
 */
function grows(values, slack) {
  const parts = thirds(values);
  const [first, middle, last] = parts.map((part) => quantile(part, 0.5));
  return first < middle && middle < last && quantile(parts[2], 0.25) > quantile(parts[0], 0.75) + slack;
}

/** @type {(measure: Measure, half: Sample[], bound?: Bound) => Violation | undefined} */
function overgrowth({ place, kind, name, unit, values }, half, bound) {
  const { settlingMinutes = 0 } = UNITS[unit];
  const slack = UNITS[unit].slack + (kind === "table" && unit === "bytes" ? VACUUM_SHARE * quantile(thirds(values)[0], 0.5) : 0);
  const [from, to] = [half[0], half[half.length - 1]];
  const [first, last] = [values[0], values[values.length - 1]];
  const subject = `${kind} ${name} of ${place}`;
  if (values.some((value) => !Number.isFinite(value))) return { check: "run", text: `${subject} could not be measured` };
  const most = bound?.most?.[unit] ?? Number.POSITIVE_INFINITY;
  if (Math.max(...values) > most)
    return { check: "bound", text: `${subject} has had ${Math.max(...values)} ${unit}, and may have ${most}` };
  if (from.atMs < 60_000 * settlingMinutes || !grows(values, slack)) return;

  const grown = `${subject} has grown from ${first} to ${last} ${unit} in the second half`;
  const per = bound?.per[unit];
  if (!bound || !per) return { check: "growth", text: `${grown}, and has no bound` };
  if (bound.forMinutes && from.atMs > 60_000 * bound.forMinutes)
    return { check: "bound", text: `${grown}, which began after its retention of ${bound.forMinutes} minutes` };
  /** @type {(deed: string) => number} */
  const count = (deed) => (deed === "minute" ? (to.atMs - from.atMs) / 60_000 : (to.done[deed] ?? 0) - (from.done[deed] ?? 0));
  const underWay = (/** @type {string} */ deed) => (deed.includes("player") || PLAYERS_DEEDS.includes(deed) ? DEEDS_UNDER_WAY : 1);
  const allowed = Object.entries(per).reduce((sum, [deed, each]) => sum + each * (count(deed) + underWay(deed)), slack);
  if (last - first > allowed) return { check: "bound", text: `${grown}, where its bound allows ${Math.floor(allowed)} more` };
}

/** @type {(half: Sample[], failed: Run["failed"]) => Generator<Violation>} A run in which nothing happens shows nothing. */
function* missingDeeds(half, failed) {
  const [from, to] = [half[0].done, half[half.length - 1].done];
  for (const deed of [...OPERATORS_DEEDS, ...PLAYERS_DEEDS]) {
    const [done, errors] = [to[deed] ?? 0, failed[deed] ?? []];
    if (done - (from[deed] ?? 0) < 2) yield { check: "run", text: `"${deed}" has succeeded less than twice in the second half` };
    if (errors.length > (PLAYERS_DEEDS.includes(deed) ? FAILED_SHARE_MAX * (done + errors.length) : 0))
      yield { check: "run", text: `"${deed}" has failed ${errors.length} times, first with: ${errors[0]}` };
  }
}

/**
 * Checks that the manual states each bound, and that "What the database forgets" names each table and each entry of a node's folder.
 * @type {(names: string[], bounds: Record<string, Bound>, pages: Record<string, string>) => Generator<Violation>}
 */
export function* undocumented(names, bounds, pages) {
  const section = /^## What the database forgets\n.*?(?=^## )/ms.exec(pages["operating.md"])?.[0] ?? "";
  for (const name of new Set(names)) {
    if (![`\`${name}\``, `\`${name}/\``].some((words) => section.includes(words)))
      yield { check: "manual", text: `"What the database forgets" in operating.md does not name ${name}` };
  }
  for (const [subject, { page, says }] of Object.entries(bounds)) {
    if (!pages[page]?.replaceAll("\n", " ").includes(says)) yield { check: "manual", text: `${page} does not say of ${subject}: ${says}` };
  }
}
