// Validates a script's default export and its manifest. The node checks the ranges of the manifest's values.

import { texts } from "./arguments.ts";
import { definedSaves } from "./define-save.ts";
import { inspect } from "./inspect.ts";
import type { Manifest, MatchClass } from "./rookery.d.ts";

const DEFAULTS: Required<Manifest> = {
  name: "",
  version: "0.1.0",
  codec: "json",
  durability: "replicated",
  tickHz: 0,
  minPlayers: 1,
  maxPlayers: 8,
  maxSpectators: 0,
  graceMs: 15_000,
  quickPlay: true,
  listed: true,
  comeBack: false,
  emptyMs: 0,
  sleepAfterMs: 0,
  watchDelayMs: 0,
  joinsAwait: "requests",
  cpuMs: 0,
  stateCpuMs: 0,
  backend: false,
  accepts: "any",
  failingPlayers: "slow",
  pace: false,
  readable: [],
  title: "",
  author: "",
  description: "",
  extra: {},
};

const WATCH_DELAY_MS_MAX = 900_000;
const DAY_MS = 86_400_000;
const U32_MAX = 2 ** 32 - 1;

/** The allowed values of the manifest's enum fields, in the order in which match.wit has them. */
const CHOICES: Record<string, unknown[]> = {
  codec: ["json", "binary"],
  joinsAwait: ["start", "requests", "nothing"],
  durability: ["memory", "replicated", "stored"],
  accepts: ["any", "namespace"],
  failingPlayers: ["slow", "remove"],
};

export function manifestOf(logic: MatchClass): Required<Manifest> {
  if (typeof logic !== "function" || typeof logic.manifest?.name !== "string") {
    const needed = '`export default class { static manifest = { name: "my-game" }; … }`';
    throw new TypeError(`the script needs ${needed}${logic === undefined ? ", or `export const functions = { … }`" : ""}`);
  }
  const given = Object.entries(logic.manifest).filter(([, value]) => value !== undefined);
  for (const [key, value] of given) {
    if (!Object.hasOwn(DEFAULTS, key)) throw new TypeError(`a manifest has no \`${key}\`, only ${Object.keys(DEFAULTS).join(", ")}`);
    if (key === "pace" || key === "readable" || ((key === "emptyMs" || key === "graceMs") && typeof value === "number" && value > U32_MAX))
      continue;
    const kind = typeof DEFAULTS[key as keyof Manifest];
    const fits = CHOICES[key]?.includes(value) ?? (kind === "number" ? value === value >>> 0 : typeof value === kind);
    const wanted = CHOICES[key]?.join(" or ") ?? (kind === "number" ? "a whole number" : `of type ${kind}`);
    if (!fits) throw new TypeError(`\`${key}\` of the manifest must be ${wanted}, not ${inspect(value)}`);
  }
  if (logic.prototype.tick && logic.manifest.tickHz === undefined) {
    throw new TypeError("`tick` would never be called: the manifest needs `tickHz`");
  }
  if ((logic.manifest.watchDelayMs ?? 0) > WATCH_DELAY_MS_MAX) {
    throw new TypeError(`\`watchDelayMs\` of the manifest must be 0 to ${WATCH_DELAY_MS_MAX}, not ${logic.manifest.watchDelayMs}`);
  }
  const { graceMs = 0, sleepAfterMs = 0 } = logic.manifest;
  if (graceMs > (sleepAfterMs > 0 ? 366 : 1) * DAY_MS) {
    throw new TypeError(`\`graceMs\` of the manifest must be up to a day, or up to a year with \`sleepAfterMs\`, not ${graceMs}`);
  }
  checkPace(logic.manifest);
  texts("`readable` of the manifest", logic.manifest.readable ?? []);
  if (logic.prototype.save && !logic.prototype.load) throw new TypeError("a match with `save` needs `load`");
  if (!logic.prototype.save) [logic, ...Object.values(logic.classes ?? {})].forEach(refusePrivateFields);
  return { ...DEFAULTS, ...Object.fromEntries(given) };
}

/** Validates the manifest's `pace`. The node checks the rate too, but a test on the mock host should already fail. */
function checkPace({ pace = false, tickHz = 0 }: Manifest): void {
  if (pace === false) return;
  const { hz = tickHz, except = [], ...rest } = pace === true ? {} : { ...pace };
  const areNames = Array.isArray(except) && except.every((name) => typeof name === "string" || Number.isInteger(name));
  if ((pace !== true && typeof pace !== "object") || Array.isArray(pace) || Object.keys(rest).length > 0 || !areNames) {
    throw new TypeError(`\`pace\` of the manifest must be true or like { hz: 60, except: ["chat"] }, not ${inspect(pace)}`);
  }
  if (tickHz === 0) throw new TypeError("paced inputs are applied before each tick, so the manifest needs `tickHz`");
  if (!(typeof hz === "number" && hz > 0 && hz <= 240 && hz % tickHz === 0)) {
    throw new TypeError(`\`pace.hz\` must be a multiple of \`tickHz\`, which is ${tickHz}, up to 240, not ${inspect(hz)}`);
  }
}

/**
 * Throws if a class or a superclass has `#private` fields. Nothing outside the class can read them, so a save would lose them silently.
 * The check relies on the bundler printing each field on a line of its own.
 */
function refusePrivateFields(kind: unknown): void {
  if (typeof kind !== "function" || definedSaves.has(kind.prototype)) return;
  const field = /^\t+(#[\p{ID_Continue}$]+)( =|;)/mu.exec(Function.prototype.toString.call(kind))?.[1];
  if (field) throw new TypeError(`the field ${field} of ${kind.name} cannot be saved: make it \`private\`, or write \`save\` and \`load\``);
  refusePrivateFields(Object.getPrototypeOf(kind));
}

/**
 * Flattens the manifest into the list that engine/exports.c reads: the values in the order of `DEFAULTS`, then the number of extra
 * entries, then their keys and values.
 */
export function manifestRow(whole: Required<Manifest>): unknown[] {
  const {
    extra: own,
    cpuMs,
    stateCpuMs,
    backend: _,
    accepts,
    failingPlayers,
    pace,
    readable: ___,
    comeBack,
    emptyMs,
    sleepAfterMs,
    watchDelayMs,
    joinsAwait: __,
    title,
    author,
    description,
    ...manifest
  } = whole;
  const staying = { ...(comeBack && { "come-back": true }), ...(emptyMs > 0 && { "empty-ms": Math.min(emptyMs, U32_MAX) }) };
  const longGrace = manifest.graceMs >= U32_MAX && { "long-grace-ms": Math.floor(manifest.graceMs) };
  const sleep = sleepAfterMs > 0 && { "sleep-after-ms": sleepAfterMs, ...longGrace };
  manifest.graceMs = Math.min(manifest.graceMs, U32_MAX);
  const budgets = { ...(cpuMs > 0 && { "cpu-ms": cpuMs }), ...(stateCpuMs > 0 && { "state-cpu-ms": stateCpuMs }) };
  const { hz = manifest.tickHz, except = [] } = typeof pace === "object" ? { ...pace } : {};
  const paced = pace !== false && { "paced-hz": hz, "paced-except": JSON.stringify(except.map(String)) };
  const failing = failingPlayers !== "slow" && { "failing-players": failingPlayers };
  const delay = watchDelayMs > 0 && { "watch-delay-ms": watchDelayMs };
  const said = {
    ...(accepts !== "any" && { accepts }),
    ...(title && { title }),
    ...(author && { author }),
    ...(description && { description }),
  };
  const extra = { ...own, ...staying, ...sleep, ...delay, ...budgets, ...paced, ...failing, ...said };
  const values = Object.entries(manifest).map(([key, value]) => CHOICES[key]?.indexOf(value) ?? value);
  return [...values, Object.keys(extra).length, ...Object.entries(extra).flat().map(String)].map((value) =>
    typeof value === "string" ? value.toWellFormed() : value,
  );
}
