// Tells the node what the SDK drops or swallows, by the log line that docs/reference/trouble.md describes.

import { type Host, LEVELS } from "./host.ts";

export type TroubleKind = "budget" | "input_misfit" | "request_failed" | "mail_dropped" | "timer_dropped" | "value_lost";

export const MARK = "trouble:";

/** The level of trouble that is counted, and not logged. */
export const UNLOGGED: number = LEVELS.debug;

/** No player's text belongs into `place`: a match has room for few places. */
export function report(host: Pick<Host, "log">, kind: TroubleKind, place: string, example: string, level: number = LEVELS.warn): void {
  host.log(level, `${MARK}${kind}\t${place.replaceAll("\t", " ")}\t${example}`.toWellFormed());
}

/** An author's line, which may begin with a player's text, so that it is not taken for a report. */
export function disarmed(line: string): string {
  return line.startsWith(MARK) ? line.replaceAll("\t", " ") : line;
}
