// Classifies the errors that bots throw. Failures of the cluster and refusals by the game are counted, and a bug in the bot ends the run.

import { readFileSync } from "node:fs";
import { SourceMap } from "node:module";
import { RookeryError } from "../../../clients/typescript/src/index.ts";
import { count, fail, tally } from "./tally.ts";

/** The error codes that a player normally gets when a match or a wait ends. They are not counted. */
const ORDINARY = ["match.closed", "match.not_joined", "queue.expired", "offline", "aborted"];
/** The error codes of non-retryable refusals that depend on the number of players. */
const CROWDED = ["match.full", "match.too_many"];
/** The error codes of refusals explained by the game's rules or by what other players do. Every other error counts as a failure. */
const REFUSALS = (
  "function.refused match.refused match.not_found name.taken queue.unknown queue.already_waiting party.not_found party.full " +
  "storage.conflict storage.not_found player.not_found group.not_found relation.full"
).split(" ");

/**
 * The `details` objects of the errors that were already counted. They identify an error, because the client keeps that object when it
 * passes the error on as a new one.
 */
const counted = new WeakSet<object>();

export function isOrdinary(error: unknown): boolean {
  return error instanceof RookeryError && ORDINARY.includes(error.code);
}

/**
 * Counts a request's error once, and returns whether it is a failure, a refusal or neither. A full match counts as a failure only if the
 * bot does not catch the error.
 */
export function countAnswer(error: unknown): "failure" | "refusal" | undefined {
  if (!(error instanceof RookeryError) || isOrdinary(error) || CROWDED.includes(error.code)) return undefined;
  const isFailure = error.retry || !(REFUSALS.includes(error.code) || error.details.gate);
  if (!counted.has(error.details)) count(isFailure ? tally.failures : tally.refusals, error);
  counted.add(error.details);
  return isFailure ? "failure" : "refusal";
}

/** Counts an error that a bot threw, or ends the run if it shows a bug in the bot. `from` is `play` if it ended the `play` function. */
export function sort(error: unknown, from: "play" | "elsewhere"): void {
  if (!(error instanceof RookeryError)) fail(`the bot threw ${describe(error)}`);
  else if (isOrdinary(error)) return;
  else if (CROWDED.includes(error.code)) count(tally.failures, error);
  else if (error.retry || from === "elsewhere") countAnswer(error);
  else fail(`the bot's play ended with ${error.code}: ${[error.message, error.details.reason].filter(Boolean).join(": ")}`);
}

/** Formats an error, with its stack frames mapped to positions in the author's source files. */
function describe(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  const frames = [...(error.stack ?? "").matchAll(/^ +at .*\/([^/]+\.js):(\d+):(\d+)\)?$/gm)];
  const places = frames.flatMap(([, file, line, column]) => placeOf(file, Number(line), Number(column)));
  const lacksPage = /^(document|location|localStorage|sessionStorage) is not defined/.test(error.message);
  return [`${error.name}: ${error.message}`, ...places, ...(lacksPage ? ["Bots run in Node.js here, without a page."] : [])].join("\n");
}

function placeOf(file: string, line: number, column: number): string[] {
  try {
    const url = readFileSync(new URL(`maps/${file}`, import.meta.url), "utf8");
    const map = new SourceMap(JSON.parse(Buffer.from(url.slice(url.indexOf(",") + 1), "base64").toString()));
    const entry = map.findEntry(line - 1, column - 1);
    return "originalSource" in entry ? [`  at ${entry.originalSource}:${entry.originalLine + 1}:${entry.originalColumn + 1}`] : [];
  } catch {
    // The client and the generator have no maps.
    return [];
  }
}
