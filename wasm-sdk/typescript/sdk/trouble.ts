// Reports to the node what the SDK drops or swallows, through the special log line that docs/reference/trouble.md describes.

import { type Host, LEVELS } from "./host.ts";

export type TroubleKind = "budget" | "input_misfit" | "request_failed" | "mail_dropped" | "timer_dropped" | "value_lost";

export const MARK = "trouble:";

/** The log level for a trouble report that the node should count but not log. */
export const UNLOGGED: number = LEVELS.debug;

/**
 * Reports an error or a warning to the node, which counts them by `kind` and `place`. `place` must contain no text from a player, because
 * a match keeps counts for only a few places.
 */
export function report(host: Pick<Host, "log">, kind: TroubleKind, place: string, example: string, level: number = LEVELS.warn): void {
  host.log(level, `${MARK}${kind}\t${place.replaceAll("\t", " ")}\t${example}`.toWellFormed());
}

/** Escapes a log line of the author's, which may begin with a player's text, so that the node cannot mistake it for a trouble report. */
export function disarmed(line: string): string {
  return line.startsWith(MARK) ? line.replaceAll("\t", " ") : line;
}
