// Implements `console` as the Console standard defines it. Every method writes to the match's log.

import { LEVELS } from "./host.ts";
import { inspect } from "./inspect.ts";
import { disarmed } from "./trouble.ts";

type Method = (...values: unknown[]) => void;

const text = (value: unknown): string => (typeof value === "string" ? value : inspect(value));

const FORMATS: Record<string, (value: unknown) => string> = {
  "%s": text,
  "%d": (value) => String(Number.parseInt(String(value), 10)),
  "%i": (value) => String(Number.parseInt(String(value), 10)),
  "%f": (value) => String(Number.parseFloat(String(value))),
  "%o": (value) => inspect(value),
  "%O": (value) => inspect(value),
  "%c": () => "",
};

function line(values: unknown[]): string {
  const [first, ...rest] = values;
  if (typeof first !== "string" || rest.length === 0 || !first.includes("%")) return values.map(text).join(" ");
  const filled = first.replace(/%[sdifoOc%]/g, (mark) => (mark === "%%" ? "%" : rest.length ? FORMATS[mark]?.(rest.shift()) : mark) ?? "");
  return [filled, ...rest.map(text)].join(" ");
}

/** Creates a `console` that writes to `log`. `now` returns the match's time, which does not advance within a call. */
export function consoleOf(log: (level: number, line: string) => void, now: () => number): Record<string, Method> {
  const [counts, timers] = [new Map<unknown, number>(), new Map<unknown, number>()];
  let depth = 0;
  const at =
    (level: number): Method =>
    (...values) =>
      log(level, disarmed("  ".repeat(depth) + line(values)).toWellFormed());
  const [info, error] = [at(LEVELS.info), at(LEVELS.error)];
  const group: Method = (...values) => {
    if (values.length > 0) info(...values);
    depth = Math.min(depth + 1, 20);
  };
  const timeLog: Method = (label = "default", ...values) => {
    const since = timers.get(label);
    info(since === undefined ? `there is no timer ${label}` : `${label}: ${now() - since} ms`, ...values);
  };
  return {
    debug: at(LEVELS.debug),
    log: info,
    info,
    warn: at(LEVELS.warn),
    error,
    dir: (value) => info(inspect(value)),
    dirxml: info,
    table: (rows) =>
      info(
        rows instanceof Object
          ? Object.entries(rows)
              .map(([key, row]) => `${key}: ${text(row)}`)
              .join("\n")
          : rows,
      ),
    trace: (...values) => info(Object.assign(new Error(line(values)), { name: "Trace" })),
    assert: (holds, ...values) => void (holds || error(`Assertion failed${values.length > 0 ? `: ${line(values)}` : ""}`)),
    count: (label = "default") => info(`${label}: ${counts.set(label, (counts.get(label) ?? 0) + 1).get(label)}`),
    countReset: (label = "default") => void counts.delete(label),
    group,
    groupCollapsed: group,
    groupEnd: () => {
      depth = Math.max(depth - 1, 0);
    },
    time: (label = "default") => void timers.set(label, now()),
    timeLog,
    timeEnd: (label = "default") => {
      timeLog(label);
      timers.delete(label);
    },
    // A log has no screen and no timeline.
    clear: () => {},
    timeStamp: () => {},
  };
}
