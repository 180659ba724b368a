// Finds the exports that declare a script's backend, and decides whether it uses one. The node validates their names and values.

import { BACKEND_USE } from "./facts.ts";
import { engine, LEVELS } from "./host.ts";
import { inspect } from "./inspect.ts";
import type { Script } from "./rookery.d.ts";

/** Maps the `kind` of a call to the name of the script's export that holds such functions. */
export const CALLED = { function: "functions", job: "jobs", hook: "hooks", gate: "gates" } as const;

type Table = Record<string, unknown>;
export type Declarations = Partial<Record<(typeof CALLED)[keyof typeof CALLED] | "leaderboards" | "schedules", Table>>;

const isObject = (value: unknown): value is Table => typeof value === "object" && value !== null && !Array.isArray(value);
const isFunction = (value: unknown): boolean => typeof value === "function";
const isBoard = (value: unknown): boolean =>
  isObject(value) && (Object.keys(value).length === 0 || ["keep", "order", "period", "initial"].some((key) => key in value));
const isSchedule = (value: unknown): boolean => isObject(value) && ("cron" in value || "job" in value);

/** For each backend export: a test that an entry has the right shape, and an example for error messages. */
const SHAPES: Record<keyof Declarations, [fits: (entry: unknown) => boolean, example: string]> = {
  functions: [isFunction, "{ async buy(ctx, item) { … } }"],
  jobs: [isFunction, "{ async tidy(ctx, data) { … } }"],
  hooks: [isFunction, "{ async paid(ctx, notice) { … } }"],
  gates: [isFunction, "{ chat(ctx, { text }) { … } }"],
  leaderboards: [isBoard, '{ wins: { keep: "sum" } }'],
  schedules: [isSchedule, '{ nightly: { cron: "0 3 * * *", job: "tidy" } }'],
};

/** Collects and checks the script's backend declarations. Undefined if the script does not use the backend. */
export function declarationsOf(script: Script): Declarations | undefined {
  const wish = script.default?.manifest?.backend;
  if (wish === false) return undefined;
  const declared: Declarations = {};
  for (const [name, [fits, example]] of Object.entries(SHAPES)) {
    const given: unknown = Reflect.get(script, name);
    if (given === undefined || (isObject(given) && Object.keys(given).length === 0)) continue;
    const fault = `\`export const ${name}\` must be like ${example}`;
    const entries = isObject(given) ? Object.entries(given) : [];
    if (script.default !== undefined && wish !== true && !entries.some(([, entry]) => fits(entry))) {
      // A game may have jobs and gates of its own.
      const remedy = "If it is meant to be none, rename it or say `backend: false` in the manifest";
      engine.host.log(LEVELS.warn, `warning: ${fault} to be a part of the backend, so it is ignored. ${remedy}`);
      continue;
    }
    const odd = entries.find(([, entry]) => !fits(entry));
    if (odd || !isObject(given))
      throw new TypeError(`${fault}, but ${odd ? `\`${odd[0]}\` in it` : "it"} is ${inspect(odd ? odd[1] : given)}`);
    declared[name as keyof Declarations] = given;
  }
  return usesBackend(script.default, declared) ? declared : undefined;
}

export function usesBackend(logic: Script["default"], declared: Declarations): boolean {
  return logic?.manifest?.backend ?? (Object.keys(declared).length > 0 || (logic !== undefined && BACKEND_USE));
}
