// Maps the positions in stack traces to the original sources. The engine reports a line of the file that it read. If a bundler made that
// file, its source map leads to the original.

import { DEEPEST, NEED_NODE, ORIGINS, WASM } from "./facts.ts";

export const TOP_LEVEL_ONLY: string =
  "WebAssembly is loaded only while the top level of a script runs. Initialise the package once, outside of the class: `await RAPIER.init()`";

const FILES_ONLY =
  'A script fetches only at its top level, and only files that it names with a literal: `await fetch(new URL("./name", import.meta.url))`';

export const NAME_ITS_FILE: string =
  'If a loader fetches a .wasm by its name, add a line with that file\'s path to your script: `new URL("./node_modules/PACKAGE/NAME.wasm", import.meta.url);`';

const BYPASS_LOADER =
  'If a loader needs this to get its .wasm, write `import module from "./node_modules/PACKAGE/NAME.wasm"`, and pass that to the loader or to `WebAssembly.instantiate`';

/** Returns an error's stack trace with original file positions, without CommonJS glue frames, and with the build's hints on the cause. */
export function stackOf(error: Error): string {
  const stack = String(error.stack ?? "");
  // Only the parser overflows without a frame.
  if (!stack && /call stack size|stack overflow/.test(error.message)) return `    the script is nested too deeply, probably at ${DEEPEST}`;
  const global = /^(\w+) is not defined$/.exec(error.message)?.[1];
  const chain = global && NEED_NODE[`${global} ${/\((.*):\d+:\d+\)/.exec(stack)?.[1]}`];
  const frames = withOrigins(stack).replace(/^ +at (\$rookery_\w+ .*|require .*|.*\?exports:.*)$/gm, "");
  if (global === "WebAssembly") return `${frames}\n  ${TOP_LEVEL_ONLY}`;
  if (global === "fetch" || global === "URL" || (WASM && global === "Request") || error.message === "fetch is not a function") {
    return `${frames}\n  ${FILES_ONLY}${WASM ? `\n  ${NAME_ITS_FILE}` : ""}`;
  }
  if (WASM && /^(XMLHttpRequest|window|document|location)$/.test(global ?? "")) return `${frames}\n  ${BYPASS_LOADER}`;
  if (global === "Worker") return `${frames}\n  A match has no threads. Take a build of the package without them`;
  return chain ? `${frames}\n  \`${global}\` is a global of Node.js, which a match does not have${chain}` : frames;
}

/** Replaces each `file:line:column` in the text with the position in that file's original sources. */
export function withOrigins(text: string): string {
  let mapped = text;
  for (const [file, [origins, table]] of Object.entries(ORIGINS)) {
    if (!mapped.includes(file)) continue;
    mapped = mapped.replace(new RegExp(`(?<=^|[ (])${RegExp.escape(file)}:(\\d+:\\d+)`, "gm"), (whole, place: string) => {
      const at = table.indexOf(`\n${place} `);
      const [, origin, there] = table.slice(at + 1, at + 60).split(/[ \n]/);
      return at < 0 ? whole : `${origins[Number(origin)]}:${there}`;
    });
  }
  return mapped;
}

/** Wraps `thrown` in an error whose message begins with `what`, and which keeps the original stack trace. */
export function failure(what: string, thrown: unknown): TypeError {
  const error = new TypeError(`${what}: ${thrown instanceof Error ? thrown.message : String(thrown)}`);
  if (thrown instanceof Error) error.stack = thrown.stack;
  return error;
}

/** Returns the source position at which the author's code, or a package's, has called the SDK. */
export function caller(): string | undefined {
  const frames = String(new Error().stack).split("\n");
  const frame = frames.find((line) => /:\d+\)?$/.test(line) && !line.includes("rookery:"));
  return frame?.replace(/^\s*at (?:[^(]*\((.*)\)|(.*))$/, "$1$2");
}
