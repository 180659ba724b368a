// The options of `scripts/chaos launch`, which scripts/chaos.d/launch.sh describes.

import { accessSync, constants, statSync } from "node:fs";
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";

/** For each numeric option: its default, its value with `--short`, its minimum and its maximum. */
const NUMBERS = {
  scale: [1, 0.002, 0.001, 10],
  seconds: [60, 1, 1, 3000],
  "quiet-seconds": [60, 1, 1, 3000],
  tables: [40, 2, 1, 2000],
  visits: [4, 1, 0.1, 200],
  sessions: [300, 3, 1, 5000],
};

function refuse(why) {
  console.error(`scripts/chaos launch: ${why}`);
  process.exit(64);
}

function program(option, path) {
  if (!path) refuse(`say --${option} PATH`);
  try {
    accessSync(path, constants.X_OK);
    if (statSync(path).isFile()) return resolve(path);
  } catch {
    // The refusal below says it.
  }
  return refuse(`--${option}: ${path} is no program`);
}

/** Parses and validates the command line. With `--check` the program only validates the options, before anything is built. */
export function readOptions() {
  const typed = (type, names) => names.map((name) => [name, { type }]);
  const texts = typed("string", ["seed", "seeds", "binary", "released", "logs", ...Object.keys(NUMBERS)]);
  let given;
  try {
    given = parseArgs({
      options: Object.fromEntries([...texts, ...typed("boolean", ["short", "only-released", "check"])]),
    }).values;
  } catch (error) {
    refuse(`${error.message}; see --help`);
  }
  const number = (name) => {
    const [full, short, low, high] = NUMBERS[name];
    const value = Number(given[name] ?? (given.short ? short : full));
    return value >= low && value <= high ? value : refuse(`--${name} is a number from ${low} to ${high}`);
  };
  const [, first, last = first] =
    /^(\d{1,9})(?:\.\.(\d{1,9}))?$/.exec(given.seeds ?? given.seed ?? "") ?? refuse("say --seed N, or --seeds A..B");
  if (Number(first) > Number(last)) refuse(`--seeds ${given.seeds}: the first seed is above the last`);
  const options = {
    first: Number(first),
    last: Number(last),
    isShort: !!given.short,
    logs: given.logs,
    players: Math.round(number("scale") * 10_000) * 100,
    seconds: number("seconds"),
    quietSeconds: number("quiet-seconds"),
    tables: Math.round(number("tables")),
    visitsPerSecond: number("visits"),
    sessions: Math.round(number("sessions")),
    // The requests that each greedy session has under way, its rest after an answer, and how much lower its priority is.
    greed: given.short ? { lanes: 8, restMs: 1000, nice: 0 } : { lanes: 32, restMs: 0, nice: 10 },
    thinkMs: given.short ? 50 : 300,
    // Cold caches would make the quiet time slow, and its limit lenient.
    warmUpMs: given.short ? 0 : 5000,
    // The longer stops outlast a node's lease of 10 s.
    stopMs: given.short ? [0, 0] : [5000, 13_000],
  };
  if (given.check) process.exit();
  const { ROOKERY_BIN, ROOKERY_RELEASED, ROOKERY_TEST_POSTGRES } = process.env;
  if (!ROOKERY_TEST_POSTGRES) refuse("there is no PostgreSQL: run it under scripts/with-postgres");
  const released = program("released", given.released ?? (ROOKERY_RELEASED && join(ROOKERY_RELEASED, "rookery")));
  return { ...options, released, binary: given["only-released"] ? released : program("binary", given.binary ?? ROOKERY_BIN) };
}
