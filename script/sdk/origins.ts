// Places in stack traces. The engine names the line of the file that was read; if a bundler made that file, its source map leads further.

import { ORIGINS } from "./facts.ts";

/** The text with each `file:line:column` as it is in the file's sources. */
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

/** Where the author's code, or a package's, has called the SDK. */
export function caller(): string | undefined {
  const frames = String(new Error().stack).split("\n");
  const frame = frames.find((line) => /:\d+\)?$/.test(line) && !line.includes("rookery:"));
  return frame?.replace(/^\s*at (?:[^(]*\((.*)\)|(.*))$/, "$1$2");
}
